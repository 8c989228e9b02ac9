/** They are sent again after each call, so the cost grows with their square. */
const maxStatements = 100;
const plainWrite = /^\s*(?:insert|update|delete|merge)\s/i;

/**
 * A handler's statements up to its first plain write. An external call rolls their transaction back, and sending them again gives the next one
 * the same settings, savepoints and predicate locks, also those that a function has set unseen.
 */
export class ReadLog {
  /** Why the transaction can no longer be given up; `null` if only the database can tell. */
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

  /** When a statement is queued: whether a call may still follow, so that it must go through {@link run}. */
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

  /** False if rows are compared, and some have changed. */
  async repeat(): Promise<boolean> {
    for (const { send, rows } of this.#sent) {
      const result = await send();
      if (rows !== null && rows !== rowsOf(result)) return false;
    }
    return true;
  }
}

/** As text, since the handler may change the objects. */
function rowsOf(result: unknown): string {
  const rows = [result].flat().map((each) => (each as { readonly rows?: unknown } | null)?.rows);
  return JSON.stringify(rows, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value));
}
