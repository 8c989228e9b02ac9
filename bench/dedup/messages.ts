const hundredBytes = Buffer.alloc(100, 'v');
/** Of the same size, with its members out of order, so that the deduplicator has to normalize it. */
export const jsonValue = Buffer.from(
  JSON.stringify({ from: 'account-1234567', to: 'account-7654321', amountMinor: 2000, currency: 'EUR', note: 'may' }),
);
let next = 0;

export interface BenchMessage {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly value: Buffer;
  readonly headers: { readonly 'idempotency-key': string };
}

/** Messages with keys never used before. */
export function freshMessages(count: number, value: Buffer = hundredBytes): BenchMessage[] {
  return Array.from({ length: count }, () => {
    const offset = next++;
    return {
      topic: 'payments',
      partition: 0,
      offset,
      value,
      headers: { 'idempotency-key': freshKey(offset) },
    };
  });
}

/** As random as a UUID, so that an index is not appended to in order. */
export function freshKey(number: number): string {
  return `${((number * 2_654_435_761) % 2 ** 32).toString(16).padStart(8, '0')}-payment-${process.pid}-${number}`;
}
