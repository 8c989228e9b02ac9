/** Each payment's, in euros. */
export const price = 20;

/** A story that `playsOut` gets at most so much longer. */
export const overtimeMsMax = 60_000;

/** What goes wrong in a story, and when. All times are milliseconds from the story's beginning. */
export type Fault =
  /** The nth produce request of the story is lost on its way, or its reply on the way back. It breaks at `atMs`. */
  | { readonly what: 'lose-request' | 'lose-reply'; readonly nth: number; readonly atMs: number }
  /** The nth produce request takes so much longer. */
  | { readonly what: 'delay-request'; readonly nth: number; readonly atMs: number; readonly byMs: number }
  /** The broker dies, and comes back some seconds later. */
  | { readonly what: 'kill-broker'; readonly brokerId: number; readonly atMs: number; readonly backAfterMs?: number }
  /** No in-sync replica is left, and an out-of-sync one is elected. */
  | { readonly what: 'unclean-election'; readonly atMs: number }
  /** The service dies and starts again. It sends again whatever it has no response for. */
  | { readonly what: 'restart-service'; readonly atMs: number };

/** Payments that customers make at a time; they leave in one batch. */
export interface Order {
  readonly atMs: number;
  /** Each payment's own number. One that occurs twice is sent twice. */
  readonly payments: readonly number[];
}

/** All that a story depends on: the same story plays the same, to the last event. */
export interface Story {
  readonly seed: number;
  /** Whether batches carry numbers: the producer's option `idempotence`. */
  readonly numbers: boolean;
  readonly brokers: number;
  /** Payments that are stored before the story begins. */
  readonly before: readonly Order['payments'][];
  readonly orders: readonly Order[];
  readonly faults: readonly Fault[];
  readonly lengthMs: number;
  /** It continues beyond `lengthMs` while a payment waits for its response. */
  readonly playsOut?: boolean;
  readonly firstOffset?: number;
  readonly firstProducerId?: number;
  /** A payment leaves only when the one before has its response: then one fault affects one payment. */
  readonly oneAtATime?: boolean;
  /** The producer's option. */
  readonly deliveryTimeoutMs?: number;
  /** The producer's option: payments of one order are then stored in one transaction. */
  readonly transactionalId?: string;
  /** The ledger notes each payment's own key, and passes over one that it knows. */
  readonly ledgerKnowsKeys?: boolean;
}
