interface Cause {
  readonly cause: string;
  readonly code: string | null;
}

/** Such as `paused` or `blocked by ECONNREFUSED`. */
export function blockageText({ cause, code }: Cause): string {
  if (cause === 'paused') return 'paused';
  if (cause === 'handler') return 'blocked by a handler that has not returned';
  return cause === 'error' ? `blocked by ${code ?? 'an error'}` : `blocked (${cause})`;
}

export function blockageRemedy({ cause, code }: Cause): string {
  if (cause === 'paused') return 'The service has called pause(). Have it call resume().';
  if (code === 'UNKNOWN_EVENT_TYPE') return 'Add the event’s type to defineTopic and deploy.';
  return 'The consumer’s log has the details. Remove the cause, or see "A partition is blocked" in the runbook.';
}
