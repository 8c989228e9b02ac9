/**
 * How the store reads the results of its own statements, by type OID. Applications change the parsers of their driver (JSON as text,
 * numbers as strings or decimals), and that must affect only their own queries.
 */
export const resultParsers: Readonly<Record<number, (text: string) => unknown>> = {
  /* bool */ 16: (text) => text === 't',
  /* int4 */ 23: Number,
  /* text */ 25: String,
  /* json */ 114: (text) => JSON.parse(text),
  /* float8 */ 701: Number,
};
