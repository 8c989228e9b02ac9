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
  const line = textOf(error)
    .replace(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, ' ')
    .trim();
  return line.length <= maxReasonCharacters ? line : `${line.slice(0, maxReasonCharacters)}…`;
}

/** A handler can throw anything, also what `String` refuses. */
function textOf(error: unknown): string {
  try {
    const reason: unknown = error instanceof Error ? error.message || error.name : error;
    return typeof reason === 'object' ? String(JSON.stringify(reason)) : String(reason);
  } catch {
    return 'an object that cannot be printed';
  }
}
