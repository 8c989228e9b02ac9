/** Recognises Prisma 8's objects, and sends our own SQL through them. */

/** The public members that a Prisma 8 client and its transactions have in common, as far as sendonce uses them. */
export interface Prisma8 {
  readonly raw: { sql(text: string[], ...values: string[]): { returnsRow(columns: object): { build(): object } } };
  /** Whether a transaction has ended. A client lacks this member. */
  readonly invalidated?: boolean;
  query(plan: object): PromiseLike<unknown>;
  transaction(...args: unknown[]): unknown;
}

export function isPrisma8(value: unknown): value is Prisma8 {
  return 'orm' in Object(value) && typeof (value as Partial<Prisma8>).raw?.sql === 'function';
}

const parameter = /\$(\d+)(?=::)/;

/**
 * Runs a statement of a `ForeignQuery`. Prisma 8 takes raw SQL only as a template, and numbers the values in their order in the text. Since
 * `intercept` looks for its mark in the first value, a statement that begins with WITH gets a step that mentions `$1` first.
 */
export function queryPrisma8(client: Prisma8, sql: string, parameters: readonly string[]): PromiseLike<unknown> {
  const parts = sql.replace(/^WITH /, () => 'WITH mark AS (SELECT $1::text), ').split(parameter);
  const text = parts.filter((_, index) => index % 2 === 0);
  const values = parts.filter((_, index) => index % 2 === 1).map((number) => parameters[Number(number) - 1]!);
  const template = client.raw.sql(Object.assign(text, { raw: text }), ...values);
  return client.query(template.returnsRow({ outcome: 'pg/text@1' }).build());
}
