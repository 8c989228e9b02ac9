import { createProducer, DeliveryError, type Producer, type ProducerOptions } from '@sendonce/producer-core';
import { type PartitionResult, protocolErrorName } from '@sendonce/producer-core/transport';
import type { MemoryCluster } from '@sendonce/transport-memory';
import { narrate } from '../cluster-views.ts';
import { startCluster } from '../one-broker.ts';
import { payment, topic } from '../payments.ts';
import { produceRaw } from '../raw-produce.ts';
import type { Stage } from '../stage.ts';

// Each mechanism is shown twice, each time on a new broker whose log has payment 0: by the real producer, and by one that lacks it.
// The mechanisms cannot be switched off, so the second producer is written by hand.

/** A batch times out after two attempts, which keeps the story short. */
export const shortTimeouts = { requestTimeoutMs: 1_000, deliveryTimeoutMs: 1_500 } as const;

/** Starts the real producer, and shows the reader what its broker does after payment 0. */
export async function startProducer(
  stage: Stage,
  options: Pick<ProducerOptions, 'requestTimeoutMs' | 'deliveryTimeoutMs'> = {},
): Promise<{ cluster: MemoryCluster; producer: Producer }> {
  const cluster = startCluster(stage);
  const producer = await createProducer({ ...options, transport: cluster.transport(), runtime: stage.runtime });
  await producer.send(payment(0));
  narrate(stage, cluster);
  return { cluster, producer };
}

export interface HandWrittenProducer extends AsyncDisposable {
  readonly cluster: MemoryCluster;
  /** Sends a payment in a request of its own, and resolves to the name of the response's error, or `null` if it has none. */
  send(number: number, sequence: number): Promise<string | null>;
}

export async function startHandWritten(stage: Stage): Promise<HandWrittenProducer> {
  const cluster = startCluster(stage);
  const transport = cluster.transport();
  await transport.connect();
  const identity = await transport.initProducerId();
  const errorOf = ({ errorCode }: PartitionResult): string | null =>
    errorCode === 0 ? null : protocolErrorName(errorCode);
  const send = async (number: number, baseSequence: number): Promise<string | null> =>
    errorOf(await produceRaw(transport, { ...identity, baseSequence }, payment(number)));
  await send(0, 0);
  return { cluster, send, [Symbol.asyncDispose]: () => transport.close() };
}

/** From now on, shows the reader what the hand-written producer's broker does. */
export function narrateWithout(stage: Stage, { cluster }: HandWrittenProducer): void {
  narrate({ event: (text) => stage.event(`without it: ${text}`) }, cluster);
}

/** Shows the reader how a send failed, and resolves to its delivery status. */
export async function deliveryStatusOf(stage: Stage, producer: Producer, number: number): Promise<string> {
  try {
    await producer.send(payment(number));
    return 'stored';
  } catch (error) {
    if (!(error instanceof DeliveryError)) throw error;
    stage.event(
      `the send of payment ${number} fails with ${error.code}, and its delivery status is “${error.deliveryStatus}”`,
    );
    return error.deliveryStatus;
  }
}

/** The epoch and sequence number in the header of the log's last batch. */
export function lastBatch(cluster: MemoryCluster): { epoch: number; sequence: number } {
  const { producerEpoch, baseSequence } = cluster.dump(topic, 0).at(-1)!;
  return { epoch: producerEpoch, sequence: baseSequence };
}
