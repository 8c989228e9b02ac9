/** Something in an attempt that may give another result than the same code gives outside a handler. */
export interface Finding {
  readonly kind:
    | 'escaped'
    | 'late'
    | 'own-lock'
    | 'own-connection'
    | 'overlap'
    | 'setting'
    | 'session-lock'
    | 'destination';
  /** Such as `INSERT INTO orders`. It holds no values. */
  readonly what: string;
  /** Where in the application's code. */
  site(): string | null;
}
