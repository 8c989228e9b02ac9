/** Something that holds from a time on, until the next of its list. */
export interface Since<T> {
  readonly atMs: number;
  readonly now: T;
}

/** A batch, by what a reader can see of it. */
export interface BatchLabel {
  readonly payments: readonly number[];
  /** Number of the first record; null without numbers. */
  readonly first: number | null;
  readonly epoch: number;
  readonly producerId: number;
}

/** A request or a reply on its way between service and broker. */
export interface Flight {
  readonly kind: 'request' | 'reply';
  /** Which produce request of the story it belongs to, from 1. With `kind` it names the flight. */
  readonly nth: number;
  readonly brokerId: number;
  readonly batch: BatchLabel;
  /** From 1; above 1 the batch is sent again. */
  readonly attempt: number;
  readonly leavesMs: number;
  readonly arrivesMs: number;
  /** When it breaks on its way; null when it arrives. */
  breaksMs: number | null;
  /** What a reply says. */
  readonly says?: AppendResult;
}

/** What the broker did with a batch. */
export type AppendResult =
  | {
      readonly kind: 'stored';
      readonly offset: number;
      /** A client cannot know: a broker acknowledges a recognised duplicate like a new batch. */
      readonly mayBeRepeat?: boolean;
    }
  | { readonly kind: 'recognised'; readonly offset: number }
  | { readonly kind: 'refused'; readonly expects: number | null; readonly reason: string };

/** A batch as the service keeps it until it has a response. */
export interface Waiting {
  readonly batch: BatchLabel;
  readonly fromMs: number;
  /** When the service learns its outcome; null while it waits. */
  untilMs: number | null;
  fate: 'stored' | 'not-stored' | 'unknown' | null;
  /** Times at which an attempt began, and when the service stops waiting for its response. */
  readonly attempts: { readonly fromMs: number; readonly untilMs: number }[];
}

export interface StoredBatch {
  /** When this broker got it; null when that was before the story. */
  readonly atMs: number | null;
  readonly offset: number;
  readonly payments: readonly number[];
  readonly first: number | null;
  readonly producerId: number;
  readonly epoch: number;
  /** A payment in it was in the log already. */
  readonly isRepeat: boolean;
  /** Of a transaction: `open` until it has ended. */
  readonly transaction: 'open' | 'committed' | 'aborted' | null;
  /** What ends a transaction is in the log, too. It has no payments. */
  readonly isMarker: boolean;
}

export interface NotebookPage {
  readonly producerId: number;
  readonly epoch: number;
  /** First and last number of the last batches, oldest first; five at most. */
  readonly batches: readonly { readonly first: number; readonly last: number }[];
}

export interface BrokerView {
  readonly brokerId: number;
  readonly isUp: boolean;
  readonly log: readonly StoredBatch[];
  /** Null where nobody can look into the broker. */
  readonly notebook: readonly NotebookPage[] | null;
}

export interface ClusterView {
  /** Broker id; -1 while nobody leads. */
  readonly leader: number;
  readonly brokers: readonly BrokerView[];
}

/** What customers paid, in euros, and how much of it they paid for a second time. */
export interface Ledger {
  readonly taken: number;
  readonly tooMuch: number;
  /** How many payments that was. Only of a running system. */
  readonly payments?: number;
}

/** How many payments of a running system have come how far. */
export interface PathCounts {
  readonly accepted: number;
  readonly inOutbox: number;
  readonly inKafka: number;
  /** Retries that a broker did not store again. */
  readonly recognised: number;
  /** Records that the ledger has read, and the duplicates among them. */
  readonly delivered: number;
  readonly skipped: number;
  /** What the provider has done. */
  readonly charged: number;
  readonly emailed: number;
  /** Accepted payments that are not in Kafka, and not on their way. */
  readonly missing: number;
  /** Each counts those beyond a payment's first. */
  readonly extraCharges: number;
  readonly extraBookings: number;
  readonly extraEmails: number;
  /** Whether the system uses its outbox and its keys. */
  readonly hasGuards: boolean;
  readonly isLedgerUp: boolean;
}

export interface ServiceView {
  readonly isUp: boolean;
  /** Null without numbers. */
  readonly producerId: number | null;
}

/** What a narrator can speak of. */
export type TraceEvent = { readonly atMs: number } & (
  | { readonly type: 'sent'; readonly batch: BatchLabel; readonly attempt: number; readonly nth: number }
  | { readonly type: 'lost'; readonly kind: 'request' | 'reply'; readonly batch: BatchLabel; readonly nth: number }
  | {
      readonly type: 'judged';
      readonly batch: BatchLabel;
      readonly verdict: AppendResult;
      readonly brokerId: number;
      readonly nth: number;
    }
  | { readonly type: 'settled'; readonly batch: BatchLabel; readonly fate: 'stored' | 'not-stored' | 'unknown' }
  | { readonly type: 'timed-out'; readonly batch: BatchLabel; readonly nth: number }
  | { readonly type: 'broker-died'; readonly brokerId: number }
  | { readonly type: 'broker-back'; readonly brokerId: number }
  | { readonly type: 'broker-froze' | 'broker-woke'; readonly brokerId: number }
  | { readonly type: 'leader-elected'; readonly brokerId: number }
  /** An out-of-sync replica was elected leader. */
  | { readonly type: 'records-lost'; readonly records: number }
  | { readonly type: 'committed' | 'aborted' }
  | { readonly type: 'producer-forgotten'; readonly brokerId: number }
  | { readonly type: 'service-died' }
  | { readonly type: 'service-started'; readonly producerId: number | null }
  | { readonly type: 'epoch-bumped'; readonly epoch: number }
  /** The ledger read a payment for the second time, and took it again, or knew its key. */
  | { readonly type: 'taken-twice' | 'skipped'; readonly payment: number }
  /** What a running system has to say itself: the stage does not show it. */
  | { readonly type: 'told'; readonly say: string }
);

/** A broker has stored, recognised or refused a batch. */
export type HandledEvent = Extract<TraceEvent, { readonly type: 'judged' }>;

/**
 * Everything that happened in a story, with its times: all that drawing and narrating need. The demo sends it as JSON on `GET /events`,
 * so its field names and event types are released and must not change.
 */
export interface Trace {
  /** Default 0. A running system has forgotten what was before. */
  readonly beginsMs?: number;
  readonly lengthMs: number;
  readonly flights: readonly Flight[];
  readonly waiting: readonly Waiting[];
  readonly cluster: readonly Since<ClusterView>[];
  readonly service: readonly Since<ServiceView>[];
  /** Payments in the order in which customers made them. */
  readonly ordered: readonly Since<number>[];
  readonly ledger: readonly Since<Ledger>[];
  /** Only of a running system. */
  readonly path?: readonly Since<PathCounts>[];
  readonly news: readonly TraceEvent[];
}
