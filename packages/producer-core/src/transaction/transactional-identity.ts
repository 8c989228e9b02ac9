import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import { lastEpoch } from '../partition/partition.ts';
import type { IdentitySource } from '../sender/sender-ports.ts';

// Fencing is confirmed before it is reported (X5). Kafka 4 grants a new epoch after a timeout, but not to a replaced
// producer. Older brokers refuse both, so the coordinator's current epoch decides.

// See rule X3 (one epoch for a whole transaction).
/** Producer id and epoch as the transactions' coordinator gave them: one for all partitions. */
export class TransactionalIdentity implements IdentitySource {
  current: ProducerIdentity = { producerId: -1n, epoch: -1 };
  /** The next transaction needs another epoch. */
  epochBumpRequired = false;

  take(next: ProducerIdentity): void {
    this.current = next;
    // Coordinators reserve the last epoch for fencing. Kafka 4.0 and 4.1 may still hand it out, and then cannot end its
    // transaction (KAFKA-20090); the next InitProducerId gets a new producer ID.
    this.epochBumpRequired = next.epoch === lastEpoch;
  }

  /** Partitions do not bump epochs here; the next transaction gets a new one. */
  async after(): Promise<ProducerIdentity> {
    this.epochBumpRequired = true;
    return this.current;
  }

  /** The request for the next epoch names the present one, so that a newer producer in the new cluster still fences this one. */
  async replace(): Promise<void> {
    this.epochBumpRequired = true;
  }

  retire({ producerId, epoch }: ProducerIdentity): boolean {
    return producerId !== this.current.producerId || epoch < this.current.epoch;
  }
}
