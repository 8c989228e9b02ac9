/** Receives warnings. `console` fits. */
export interface DedupLogger {
  warn(message: string): void;
}

/**
 * Without a logger, warnings go to `process.emitWarning`. A failing logger never fails processing.
 */
export function warn(logger: DedupLogger | undefined, code: string, message: string): void {
  if (logger === undefined) {
    process.emitWarning(message, { type: 'SendonceWarning', code });
    return;
  }
  try {
    logger.warn(message);
  } catch {
    // Ignored, like the errors of hooks.
  }
}

const maxReasonCharacters = 300;

/**
 * An error's message, shortened to one line, so that untrusted text can neither forge log lines nor
 * flood the log.
 */
export function reasonOf(error: unknown): string {
  const line = textOf(error)
    .replace(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, ' ')
    .trim();
  return line.length <= maxReasonCharacters ? line : `${line.slice(0, maxReasonCharacters)}…`;
}

/** A handler can throw anything, including values that `String` rejects. */
function textOf(error: unknown): string {
  try {
    const reason: unknown = error instanceof Error ? error.message || error.name : error;
    return typeof reason === 'object' ? String(JSON.stringify(reason)) : String(reason);
  } catch {
    return 'an object that cannot be printed';
  }
}
