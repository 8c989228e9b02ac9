/** What a story has seen, as plain data. Each `name` is that of a planned event, and topics lack their story's prefix. */
export interface Observed {
  /** Each start of the handler for an event. `ageMs` is the time since its record was written. */
  runs: { name: string; topic: string; sourceTopic: string; ageMs: number }[];
  /** The committed rows in their order, or without a transaction the runs that succeeded. */
  effects: { name: string; amount: number }[];
  /** The requests that the provider accepted. */
  calls: Keyed[];
  followUps: Keyed[];
  cancels: { name: string; wasPending: boolean }[];
  deadLetters: { name: string; topic: string; offset: string; attempts: number; code: string; error: string }[];
  logs: { level: string; code?: string | undefined; message: string }[];
  /** The type of each hook event of the consumers. */
  hooks: string[];
  /** Each report of a duplicate, with the positions of its record and of the first copy. `assignment` counts the partition's owners so far. */
  duplicates: { position: string; firstPosition: string; assignment: number }[];
  /** Each instance's health when all events have been handled. */
  health: { isLive: boolean; isReady: boolean; reasons: readonly string[] }[];
  /** The consumer's counters, by name and deduplication outcome, as in `dedup.messages duplicate`. */
  counters: Record<string, number>;
  openSpans: string[];
}

export interface Keyed {
  name: string;
  idempotencyKey: string;
}

export const nothingObserved = (): Observed => ({
  runs: [],
  effects: [],
  calls: [],
  followUps: [],
  cancels: [],
  deadLetters: [],
  logs: [],
  hooks: [],
  duplicates: [],
  health: [],
  counters: {},
  openSpans: [],
});
