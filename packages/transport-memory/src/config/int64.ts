const int64Max = 2n ** 63n - 1n;

/** Clamps a client-supplied value: the largest int64 rounds up as a `number` and would overflow. */
export const toInt64 = (value: number): bigint => (value > int64Max ? int64Max : BigInt(value));
