/** What is stored of an external call besides its result. Steps number the starts and ends of an event's calls. */
export interface CallState {
  readonly startedAtMs: number;
  /** 0 if a later run need not reach the call. */
  readonly startStep: number;
  /** When the handler got the result, if it has made another call since. */
  readonly endStep?: number | undefined;
  /** Whether a request may have had an effect that no result shows: it is running, or its error shows no refusal. */
  readonly isInDoubt: boolean;
  /** Set if the doubt comes only from errors that were not understood, and not from a crash, a timeout or a broken connection. */
  readonly isOnlyUnclear?: true | undefined;
  /** Set if a request for another payload may have had an effect, which no result for this payload settles. */
  readonly hadOtherPayload?: true | undefined;
  /** Those that the handler caught before it made another call. */
  readonly failures: readonly { readonly step: number; readonly error: unknown }[];
}

export interface CallRecord {
  /** JSON, or `null` for a function that returned nothing. Absent until the call has succeeded. */
  readonly result?: string | null;
  /** Absent in format 1. */
  readonly state?: CallState;
  /** Whether it was made for an event with the same key and another value. */
  readonly isOfOtherPayload?: boolean;
}

/** By name. */
export type FoundCalls = ReadonlyMap<string, CallRecord>;

/** The records of one event's external calls, in one run of its handler. */
export interface CallRecords {
  /** `null` unless they were looked up before the handler. */
  readonly found: FoundCalls | null;
  /** Resolves when the statements that the handler has sent so far have ended; `null` unless it is writing, and no call holds that up. */
  readonly runningWrites: Promise<void> | null;
  /** Throws `CALL_MISUSED` if the handler is known to have done what its transaction cannot give up. */
  admit(name: string): void;
  /** Runs `work` once no connection is held. The handler's statements wait for it. */
  during<T>(name: string, work: (found: FoundCalls) => Promise<T>): Promise<T>;
  /**
   * Commits states. The retention of the event's records begins after `keepMs`. If the records have changed since this run read them, nothing
   * is written, the transaction fails, and the handler runs again.
   */
  write(states: ReadonlyMap<string, CallState>, keepMs: number): Promise<void>;
  /**
   * Commits a result. Resolves to the first that was recorded, which may be another consumer's. One that `isLate` does not reach the handler,
   * so it counts as a change that this run has not seen.
   */
  record(name: string, result: string | null, isLate?: boolean): Promise<string | null>;
  /** The commit fails like a `write` if the records have changed. */
  removeWithCommit(names: readonly string[]): void;
  /** `listener` is awaited when the transaction is over and its connection is free. */
  onEnd(listener: (isCommitted: boolean) => Promise<void>): void;
}
