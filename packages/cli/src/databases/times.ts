// `pg` reads a timestamp only in the DateStyle ISO, and a service may have replaced its parser. So the command selects times as numbers.

/** The latest time that a `Date` can hold. A timestamp can be later. */
const maxDateMs = 8.64e15;

/** Returns the SQL for a timestamp column's milliseconds since 1970. */
export const epochMsOf = (column: string): string =>
  `round(extract(epoch FROM date_trunc('milliseconds', ${column})) * 1000)::float8`;

export const isoTimeOf = (epochMs: number): string => new Date(Math.min(epochMs, maxDateMs)).toISOString();
