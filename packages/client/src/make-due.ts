import { prepareDueRetries } from '@sendonce/consumer/internal';
import type { IdleParts } from './idle.ts';

/** Ends the waits of these clients' events, for a test bed, and resolves with their number. */
export async function makeDue(clients: readonly IdleParts[]): Promise<number> {
  const consumers = clients.flatMap((each) => each.consumers());
  // The retries are chosen before any event is released. One that then fails at once must wait in its next retry topic.
  const releases = await Promise.all(consumers.map(prepareDueRetries));
  const delayed = await Promise.all(clients.map(({ outbox }) => outbox?.makeDue() ?? 0));
  const counts = [...delayed, ...consumers.map((each) => each.makeDue()), ...releases.map((release) => release())];
  return counts.reduce((sum, count) => sum + count, 0);
}
