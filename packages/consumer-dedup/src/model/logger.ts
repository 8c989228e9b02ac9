/** Where the few things go that somebody has to know. */
export interface DedupLogger {
  warn(message: string): void;
}

/** Without a logger a warning still reaches someone: Node prints it. A failing logger never fails processing. */
export function warn(logger: DedupLogger | undefined, code: string, message: string): void {
  if (logger === undefined) {
    process.emitWarning(message, { type: 'SendonceWarning', code });
    return;
  }
  try {
    logger.warn(message);
  } catch {
    // Dropped, as what hooks throw.
  }
}

const maxReasonCharacters = 300;

/** An error's message as part of one line: whoever wrote the text in it can't begin another, nor fill the log. */
export function reasonOf(error: unknown): string {
  const text = error instanceof Error ? error.message || error.name : String(error);
  const line = text.replace(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, ' ').trim();
  return line.length <= maxReasonCharacters ? line : `${line.slice(0, maxReasonCharacters)}…`;
}
