/** The results of one event's external calls, as JSON or `null`. They are removed when its handler commits. */
export interface CallRecords {
  /** Whether the handler has used its transaction, which then cannot be given up. */
  readonly isTooLate: boolean;
  /** Runs `work` while the handler's statements wait. `found` resolves to the earlier results, by name, once no connection is held. */
  during<T>(work: (found: Promise<ReadonlyMap<string, string | null>>) => Promise<T>): Promise<T>;
  /** Commits a result. Resolves to the first that was recorded, which may be another consumer's. */
  record(name: string, result: string | null): Promise<string | null>;
}
