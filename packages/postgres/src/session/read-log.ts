import { plainWrite } from '../model/written.ts';

/** The most statements that may precede an external call. All are sent again after each call, so the cost can grow quadratically. */
const maxStatements = 100;

/**
 * Records a handler's statements until something, such as a write, rules out an external call. A call rolls the transaction back (see
 * transaction/suspension.ts). Sending the statements again gives the new transaction the same settings, savepoints and predicate locks,
 * including those that were set inside a function.
 */
export class ReadLog {
  /**
   * What the handler has done that rules out an external call, in words for the error message, such as "a write". `null` if the SQL text
   * has shown nothing of the kind, although a function may still have written.
   */
  obstacle: string | null = null;
  readonly #comparesRows: boolean;
  readonly #sent: { send(): Promise<unknown>; readonly rows: string | null }[] = [];
  #count = 0;

  constructor(comparesRows: boolean) {
    this.#comparesRows = comparesRows;
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  /**
   * Notes a statement as it is queued. Returns whether the handler may still make an external call after this statement. If so, the
   * statement must be sent through {@link run}, which records it so that it can be repeated after the call.
   */
  admit(sql: string): boolean {
    if (this.obstacle !== null) return false;
    if (plainWrite.test(sql)) this.end('a write');
    else if (++this.#count > maxStatements) this.end(`more than ${maxStatements} statements`);
    return this.obstacle === null;
  }

  end(obstacle: string): void {
    this.obstacle ??= obstacle;
  }

  async run<Result>(send: () => Promise<Result>): Promise<Result> {
    const result = await send();
    this.#sent.push({ send, rows: this.#comparesRows ? rowsOf(result) : null });
    return result;
  }

  /** Sends the recorded statements again after a call. Except under READ COMMITTED, resolves to `false` if one returns different rows. */
  async repeat(): Promise<boolean> {
    for (const { send, rows } of this.#sent) {
      const result = await send();
      if (rows !== null && rows !== rowsOf(result)) return false;
    }
    return true;
  }
}

/** Returns a result's rows as JSON. The row objects themselves cannot be kept for comparison, since the handler may change them. */
function rowsOf(result: unknown): string {
  const rows = [result].flat().map((each) => (each as { readonly rows?: unknown } | null)?.rows);
  return JSON.stringify(rows, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value));
}
