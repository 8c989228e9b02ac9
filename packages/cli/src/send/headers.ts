import type { OutgoingEvent } from '@sendonce/client';
import { idempotencyKeyHeader } from '@sendonce/consumer-dedup';
import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import { withoutRouting } from '@sendonce/producer-core/transport';
import { headerOf } from '../records/headers.ts';
import { refuse } from './refusal.ts';

/** Sets the headers of `--header`, in place of the event's own of those names. Those that `publish` would drop or overwrite are refused. */
export function withHeaders(event: OutgoingEvent, flags: readonly string[], typeHeader?: string): OutgoingEvent {
  const given = flags.map(headerOf);
  const own = headerPairs(event.headers).filter(([name]) => !given.some(([each]) => each === name));
  const headers = [...own, ...given];
  const kept = withoutRouting(headers);
  for (const header of given) {
    const [name] = header;
    if (name.toLowerCase() === idempotencyKeyHeader) refuse(`Use --idempotency-key to set the header ${name}.`);
    if (name === typeHeader) refuse(`The header ${name} holds the event type. Use --type.`);
    if (!kept.includes(header)) refuse(`The header ${name} is reserved for retries and replays. Choose another name.`);
  }
  return { ...event, headers };
}
