// Finds the dead letters that are copies of an earlier one. An event that was published twice fails twice, and a crash can dead-letter one
// record twice.
//
// An operator may discard a copy unseen, so two dead letters count as one event only if everything that a consumer could tell them apart by
// agrees: the group, the original topic, the record key, the value and the producer's headers. They must also have an idempotency key, or
// come from the same record. Each group needs a replay of its own, so an event that has failed in two groups counts twice.
//
// An event that was published twice with other bytes, as after encryption or with a new request ID in a header, counts as two events. If
// both are replayed, deduplication skips the second.

import { createHash } from 'node:crypto';
import type { ConsumerMessage } from '@sendonce/consumer';
import { firstPositionOf } from '@sendonce/consumer/operations';
import { withoutRouting } from '@sendonce/producer-core/transport';
import { deadLetterHeader, originTextOf } from './filter.ts';

/** The first dead letter of an event. */
export interface FirstLetter {
  readonly partition: number;
  readonly offset: string;
  /** The record that failed, as `TOPIC:PARTITION:OFFSET`. `--origin` selects all dead letters of one record together. */
  readonly origin: string;
}

/** The headers that a tracer adds. Like those of a move or a replay, they differ between the copies of an event. */
const varyingHeader = /^(traceparent|tracestate|baggage|sentry-trace)$/;
/** Copies of later events than these are not recognised, which bounds the memory. */
const maxEvents = 200_000;

/** Remembers the first dead letter of each event. */
export class Copies {
  readonly #firsts = new Map<string, FirstLetter>();
  #count = 0;

  /** How many of the added dead letters are copies. */
  get count(): number {
    return this.#count;
  }

  /**
   * Returns the first dead letter of the same event, or `null` if this is the first. Only dead letters in the same `state`
   * are compared, since one that has failed again after a replay is no mere copy of the resolved one.
   */
  add(letter: ConsumerMessage, state: string = 'open'): FirstLetter | null {
    const identity = identityOf(letter, state);
    if (identity === null) return null;
    const first = this.#firsts.get(identity);
    if (first !== undefined) this.#count++;
    else if (this.#firsts.size < maxEvents)
      this.#firsts.set(identity, {
        partition: letter.partition,
        offset: String(letter.offset),
        origin: originTextOf(letter),
      });
    return first ?? null;
  }
}

function identityOf(letter: ConsumerMessage, state: string): string | null {
  const first = firstPositionOf(letter);
  if (first === null) return null;
  const headers = withoutRouting(letter.headers).filter(([name]) => !varyingHeader.test(name));
  const hasKey = headers.some(([name, bytes]) => name.toLowerCase() === 'idempotency-key' && bytes?.length);
  const bytes = [letter.key, letter.value, ...headers.map(([, each]) => each)];
  const facts = [
    [state, deadLetterHeader(letter, 'group'), first.topic],
    hasKey ? null : [first.topicId, first.partition, String(first.offset)],
    headers.map(([name]) => name),
    bytes.map((each) => each?.length),
  ];
  const digest = createHash('sha256').update(JSON.stringify(facts));
  for (const each of bytes) if (each !== null) digest.update(each);
  return digest.digest().toString('latin1', 0, 16);
}
