/** The SQLSTATEs for an undefined table, function, schema or column. A retry cannot fix those errors. */
export const missingStates: ReadonlySet<unknown> = new Set(['42P01', '42883', '3F000', '42703']);
/** The SQLSTATE that the offset function raises if the stored offset is below the expected one. Its message ends with the stored offset. */
export const storeBehind = 'SDUP2';
