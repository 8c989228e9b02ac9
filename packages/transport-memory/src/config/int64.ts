const int64Max = 2n ** 63n - 1n;

/** For a number that a client gave: the largest of 64 bits was rounded up when it became a `number`, and would not fit any more. */
export const toInt64 = (value: number): bigint => (value > int64Max ? int64Max : BigInt(value));
