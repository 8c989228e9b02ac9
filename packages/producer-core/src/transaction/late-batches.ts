import type { ProduceAttempt, ProducerBatch } from '../partition/batch.ts';

// A request whose connection was dropped may still wait in a proxy or in the broker's queue. Before Kafka 3.6, the leader appends it even
// after the abort marker, and the next transaction then commits it. Java's client gives a request its whole timeout before it aborts.
// The transport drops a silent connection much sooner, so that a lost response costs a commit little. The abort therefore waits out the
// rest of that timeout. A batch that a retry has stored needs no wait, because its sequence number makes a late copy harmless.

// See rule X3 (one epoch for a whole transaction).
/**
 * The batches of one transaction that may still arrive at their leader for the first time.
 * @limit Kafka transactions: Brokers before Kafka 3.6 accept a record that arrives after its transaction was aborted. That
 * record blocks `read_committed` consumers, and the producer's next transaction on the partition may commit it. So if a record
 * got no response, the producer delays the abort until `requestTimeoutMs` after the send, or until the transaction times out. A
 * record that is delayed for longer can still be committed. While brokers have mixed versions, the producer may not delay
 * aborts at all, because it asks only one broker for its version. Run 3.6 or later on every broker, and leave
 * `transaction.partition.verification.enable` on.
 */
export class LateBatches {
  readonly #sentAtMs = new Map<ProducerBatch, number>();

  lost({ batch, startedAtMs }: ProduceAttempt): void {
    this.#sentAtMs.set(batch, startedAtMs);
  }

  stored({ batch }: ProduceAttempt): void {
    this.#sentAtMs.delete(batch);
  }

  clear(): void {
    this.#sentAtMs.clear();
  }

  /** When the latest of them was sent; `-Infinity` if there is none. */
  get lastSentAtMs(): number {
    return [...this.#sentAtMs.values()].reduce((a, b) => Math.max(a, b), Number.NEGATIVE_INFINITY);
  }
}
