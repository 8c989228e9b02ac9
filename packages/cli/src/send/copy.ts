import type { OutgoingEvent } from '@sendonce/client';
import type { ConsumerMessage } from '@sendonce/consumer';
import { withoutRouting } from '@sendonce/producer-core/transport';
import { type Cluster, nameOf } from '../kafka/cluster.ts';
import { businessKeyOf } from '../kafka/matching.ts';
import { offsetsAt, timestamps } from '../kafka/offsets.ts';
import { firstMessageOf } from '../kafka/records.ts';
import type { PartitionLayout } from '../model/facts.ts';
import { refuse } from './refusal.ts';

/** A copy starts a trace of its own, and its idempotency key is set apart from its headers. */
const droppedHeader = /^(traceparent|tracestate|idempotency-key)$/i;

/** Returns a copy of the event at `position`, which is `PARTITION:OFFSET` in the topic of `layout`, or that with the topic's name in front. */
export async function copyOf(
  cluster: Cluster,
  layout: readonly PartitionLayout[],
  position: string,
  keepsIdempotencyKey: boolean,
): Promise<OutgoingEvent> {
  const { topic } = layout[0]!;
  const [, named = topic, partition, offset] = /^(?:([\w.-]+):)?(\d{1,9}):(\d{1,15})$/.exec(position.trim()) ?? [];
  if (offset === undefined || named !== topic)
    refuse(`Name an event of ${topic} as PARTITION:OFFSET, as tail prints it.`);
  const own = layout.find((each) => each.partition === Number(partition));
  const message = own && (await messageAt(cluster, own, Number(offset)));
  if (!message) refuse(`There is no event at ${topic}:${partition}:${offset}.`);
  const headers = withoutRouting([...message.headers]).filter(([name]) => !droppedHeader.test(name));
  const event = { topic, partition: message.partition, key: message.key, value: message.value, headers };
  if (!keepsIdempotencyKey) return event;
  const bytes = businessKeyOf(message);
  if (bytes === null || !bytes.equals(Buffer.from(bytes.toString())))
    refuse(
      'That event has no text in the header idempotency-key, so a copy might be handled again. To send one, use --again.',
    );
  return { ...event, idempotencyKey: bytes.toString() };
}

async function messageAt(cluster: Cluster, layout: PartitionLayout, offset: number): Promise<ConsumerMessage | null> {
  const end = (await offsetsAt(cluster, [layout], timestamps.latest, true)).get(nameOf(layout));
  if (end !== undefined && offset >= end) return null;
  return firstMessageOf(cluster, { ...layout, from: offset, to: offset + 1 }, { readsUncommitted: false });
}
