/** What `outbox verify` reads from Postgres and Kafka. Times that end in `Us` are microseconds since 1970, by the database's clock. */

import { NumberList } from '../model/number-list.ts';
import type { Fingerprints, Identity } from './fingerprints.ts';

/**
 * How far the clocks of Postgres, the relays and the brokers may differ.
 *
 * @limit Command: `sendonce outbox verify` can misjudge events if the clocks of Postgres, Kafka and the topic's producers differ by over a
 * minute. Their timestamps are the only evidence of a period. Keep them synchronised.
 */
export const clockMarginMs = 60_000;

export interface OutboxEvent extends Identity {
  readonly id: number;
  readonly topic: string;
  /** The partition that the publisher chose, if any. */
  readonly partition: number | null;
  /** The earliest timestamp that the event's record can have. */
  readonly earliestMs: number;
  /** `null` while the event waits in the outbox. */
  readonly sentAtUs: number | null;
}

/** The primary key of a kept event. */
export interface KeptId {
  readonly id: number;
  readonly sentAtUs: number;
}

/** A list of primary keys. It is stored by column, since an object for each would take four times the memory. */
export class KeptIds {
  readonly ids: NumberList = new NumberList();
  readonly timesUs: NumberList = new NumberList();

  get length(): number {
    return this.ids.length;
  }

  push({ id, sentAtUs }: KeptId): void {
    this.ids.push(id);
    this.timesUs.push(sentAtUs);
  }
}

/** The times of a topic's kept events, before Kafka was read. */
export interface KeptTopic {
  readonly name: string;
  readonly earliestMs: number;
  readonly lastSentAtUs: number;
  /** The longest time by which an event's own timestamp precedes its sending. */
  readonly maxBackdatedMs: number;
}

/** A partition whose start was deleted, perhaps with kept events. */
export interface Cut {
  readonly partition: number;
  /** The timestamp of the first remaining record, or infinity. */
  readonly firstMs: number;
}

/** What Kafka has of a topic and its mirrored copies. */
export interface TopicEvidence extends KeptTopic {
  readonly records: Pick<Fingerprints, 'has'>;
  readonly exists: boolean;
  /** Whether some record is older than every kept event, so that the topic was not created after them. */
  readonly hasOlderRecords: boolean;
  readonly mayBeRenamed: boolean;
  /** `null` if this user may not read the topic's settings. */
  readonly isCompacted: boolean | null;
  readonly cuts: readonly Cut[];
}

/** The period that the kept events cover. */
export interface Coverage {
  readonly startMs: number;
  /** Every event that was sent after this time is kept. */
  readonly completeSinceMs: number;
  /** Whether keeping was interrupted before `completeSinceMs`, or the table was emptied. */
  readonly hasGap: boolean;
  /** The last ID that the outbox has assigned. */
  readonly lastId: number;
}
