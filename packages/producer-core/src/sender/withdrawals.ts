// An outbox's relay withdraws its records when it loses its lease (rule C21). The next relay sends those rows, and then newer rows of the
// same keys. If the former holder's producer went on retrying through a Kafka outage, its old copies would be stored last.
//
// The broker rejects those copies if the successor has continued the producer ID (`relay-partitions.ts`). But a successor cannot always
// do that: the database may have failed over, or the topic may have no ID. A key may also have moved to another partition.
//
// So the relay's records carry a permit, which is asked at three points:
//
// 1. Before each attempt. A withdrawn batch fails, and its partition recovers its sequence numbers as after a delivery timeout (rule C9).
// 2. Before the transport writes the request, which may have waited for a connection, or a copy of it.
// 3. Regularly until the response arrives. On a dead network path, the operating system keeps the bytes, and delivers them when the path
//    returns. Only a reset of the connection discards them.
//
// A slow broker looks like a dead path. If its responses took longer than the time for which a relay has the lease, resets would keep every
// relay from ever getting one. A broker is therefore reset only once until it has responded in time again. On a dead path, once is enough,
// because no new connection can be opened.

import { TransportError } from '@sendonce/foundation';
import type { ProduceRequest } from '@sendonce/kafka-protocol/transport';
import type { ProduceAttempt, ProducerBatch } from '../partition/batch.ts';
import type { Partition } from '../partition/partition.ts';
import type { SendPermit } from '../partition/send-permit.ts';
import { CallbackDeadline } from '../time/deadline.ts';
import type { SenderPorts } from './sender-ports.ts';

/** How often a permit is asked again while its batch waits for it, or for a response. */
export const permitPollMs = 100;

/** One batch of a produce request. */
export interface Sent {
  readonly partition: Partition;
  readonly attempt: ProduceAttempt;
}

/** A request that has been written, and the functions that reset its connection and those of its copies. */
interface Written {
  readonly brokerId: number;
  readonly resets: (() => void)[];
}

/** Returns what the partition's permit allows for a batch. A failed batch is sent only as a probe, which cannot write it. */
export function verdictOn({ permit }: Partition, batch: ProducerBatch): ReturnType<SendPermit['verdict']> {
  return permit === null || batch.state === 'settled' ? 'send' : permit.verdict();
}

/**
 * Whether the partition of a closing relay has nothing to gain from waiting. A batch that may be stored is worth its retries: the next
 * relay would repeat it, unless it is acknowledged.
 */
export function isDispensable(partition: Partition): boolean {
  return (
    partition.permit!.verdict() === 'withdraw' ||
    partition.sequenced.every(({ state, deliveryStatus }) => state === 'settled' || deliveryStatus === 'not-stored')
  );
}

const isWithdrawn = (request: readonly Sent[]): boolean =>
  request.some(({ partition, attempt }) => ['suspend', 'withdraw'].includes(verdictOn(partition, attempt.batch)));

/** Stops the requests whose batches are withdrawn after the sender has passed them to the transport. */
export class Withdrawals {
  readonly #ports: SenderPorts;
  readonly #written = new Map<readonly Sent[], Written>();
  /** The brokers that have been reset, and have not responded in time since. */
  readonly #resetBrokers = new Set<number>();
  readonly #check = new CallbackDeadline((nowMs) => this.#resetWithdrawn(nowMs));

  constructor(ports: SenderPorts) {
    this.#ports = ports;
  }

  /** Returns the request's `beforeWrite`, if any of its batches has a permit. */
  guard(brokerId: number, request: readonly Sent[]): ProduceRequest['beforeWrite'] {
    if (request.every(({ partition }) => partition.permit === null)) return undefined;
    return (reset) => {
      if (request.some(({ partition, attempt }) => verdictOn(partition, attempt.batch) !== 'send')) {
        const message = 'The request was not sent, because the outbox relay does not hold its lease.';
        throw new TransportError(message, { sent: 'no', code: 'WITHDRAWN' });
      }
      const { deadlines, options } = this.#ports;
      // Without idempotence, a reset would repeat the other records on that connection.
      if (!options.idempotence) return;
      this.#written.set(request, { brokerId, resets: [...(this.#written.get(request)?.resets ?? []), reset] });
      if (!this.#check.isSet) deadlines.set(this.#check, options.runtime.monotonicMs() + permitPollMs);
    };
  }

  ended(request: readonly Sent[], hasResponse: boolean): void {
    const written = this.#written.size === 0 ? undefined : this.#written.get(request);
    if (written === undefined) return;
    if (hasResponse && this.#resetBrokers.size > 0 && !isWithdrawn(request))
      this.#resetBrokers.delete(written.brokerId);
    this.#written.delete(request);
    if (this.#written.size === 0) this.#ports.deadlines.remove(this.#check);
  }

  stop(): void {
    this.#written.clear();
    this.#ports.deadlines.remove(this.#check);
  }

  #resetWithdrawn(nowMs: number): void {
    const due = [...this.#written].filter(
      ([request, { brokerId }]) => !this.#resetBrokers.has(brokerId) && isWithdrawn(request),
    );
    for (const [request, { brokerId, resets }] of due) {
      this.#written.delete(request);
      this.#resetBrokers.add(brokerId);
      for (const reset of resets) reset();
    }
    if (this.#written.size > 0) this.#ports.deadlines.set(this.#check, nowMs + permitPollMs);
  }
}
