import type { CallState, FoundCalls } from '@sendonce/postgres';
import { otherBranch, otherPayload } from './errors.ts';
import { errorsIn, leavesDoubt, retriableIn } from './provider-errors.ts';
import { decodeError, encodeError } from './recorded-error.ts';

interface Failure {
  readonly step: number;
  readonly error: unknown;
  /** As it is stored, before the handler could change it. */
  readonly recorded: unknown;
  /** Whether the handler has made another call since, so that later runs get it again. */
  isKept: boolean;
}

interface Entry {
  readonly name: string;
  readonly startedAtMs: number;
  startStep: number;
  endStep: number | undefined;
  result: string | null | undefined;
  /** Of requests that have ended, or that an earlier run has started. */
  isInDoubt: boolean;
  isRunning: boolean;
  failures: Failure[];
  /** How many outcomes this run has had: first the failures, then the result. */
  delivered: number;
  isChanged: boolean;
}

export type Outcome = { readonly error: unknown } | { readonly result: string | null };

/** A call that may have had an effect, and whose result the handler has not had. */
export interface UnsettledCall {
  readonly name: string;
  readonly hasResult: boolean;
}

/** Decides, for one run of a handler, which calls get a recorded outcome and what must be stored. Does no I/O. */
export class CallHistory {
  readonly #entries = new Map<string, Entry>();
  readonly #ofOtherPayload: UnsettledCall[] = [];
  readonly #found: FoundCalls;
  #step = 0;

  constructor(found: FoundCalls) {
    this.#found = found;
    for (const [name, { result, state, isOfOtherPayload }] of found) {
      if (isOfOtherPayload && (result !== undefined || state!.isInDoubt))
        this.#ofOtherPayload.push({ name, hasResult: result !== undefined });
      // What only failed for another payload is no obstacle to its correction.
      if (isOfOtherPayload) continue;
      const { startStep, endStep = 0, failures } = this.#add(name, state ?? {}, result);
      this.#step = Math.max(this.#step, startStep, endStep, failures.at(-1)?.step ?? 0);
    }
  }

  /** The next recorded outcome of this call, or `null` if it has to be made. */
  replay(name: string): (Outcome & { readonly step: number }) | null {
    if (this.#ofOtherPayload.length > 0) throw otherPayload(this.#ofOtherPayload[0]!.name);
    const entry = this.#entries.get(name);
    if (entry === undefined) return null;
    if (entry.delivered < entry.failures.length) return entry.failures[entry.delivered++]!;
    if (entry.result === undefined) return null;
    entry.delivered++;
    entry.isChanged ||= entry.endStep === undefined;
    entry.endStep ??= ++this.#step;
    return { step: entry.endStep, result: entry.result };
  }

  /** Returns what must be durable before the request: that it starts, and the outcomes that may have led the handler to it. */
  start(name: string, nowMs: number): Map<string, CallState> {
    const entry = this.#entries.get(name) ?? this.#add(name, { startedAtMs: nowMs });
    for (const other of this.#entries.values()) {
      if (other === entry) continue;
      for (const failure of other.failures) {
        other.isChanged ||= !failure.isKept;
        failure.isKept = true;
      }
    }
    entry.startStep = ++this.#step;
    entry.isRunning = true;
    entry.isChanged = true;
    return this.#states(({ isChanged }) => isChanged);
  }

  /** The time of its first request if an earlier run has left the call's outcome unknown, which the handler cannot see; otherwise `null`. */
  inDoubtSince(name: string): number | null {
    const state = this.#found.get(name)?.state;
    return state?.isInDoubt ? state.startedAtMs : null;
  }

  /** The request was not sent after all, or has changed nothing. */
  withdraw(name: string): void {
    this.#entries.get(name)!.isRunning = false;
  }

  succeed(name: string, result: string | null): void {
    const entry = this.#end(name);
    entry.failures = entry.failures.filter(({ isKept }) => isKept);
    entry.delivered = entry.failures.length + 1;
    entry.result = result;
    entry.endStep = this.#step;
  }

  /** The handler has returned before the result. */
  miss(name: string): void {
    this.#entries.get(name)!.delivered = 0;
  }

  fail(name: string, error: unknown): void {
    const entry = this.#end(name);
    entry.isInDoubt ||= leavesDoubt(error);
    entry.delivered = entry.failures.push({ step: this.#step, error, recorded: encodeError(error), isKept: false });
  }

  /**
   * The handler has thrown `error`. The calls whose failures it contains are made again in the next run, and are returned.
   * @throws if an earlier run went on from such a failure to a call that this one has not reached.
   */
  rethrow(error: unknown): { readonly name: string; readonly error: unknown; readonly startedAtMs: number }[] {
    const entries = [...this.#entries.values()];
    const failures = entries
      .flatMap((entry) => entry.failures.slice(0, entry.delivered).map((failure) => ({ entry, failure })))
      .sort((a, b) => b.failure.step - a.failure.step);
    const rethrown = errorsIn(error).flatMap((each) => failures.find(({ failure }) => failure.error === each) ?? []);
    for (const { entry, failure } of rethrown) {
      const skipped = entries.find(
        (each) => each.startStep > failure.step && each.delivered === 0 && !each.isRunning && isUnsettled(each),
      );
      if (skipped !== undefined) throw otherBranch(entry.name, skipped.name, error);
    }
    // A fallback that may have acted is tried again first: success with the first provider would leave it unsettled.
    const doubtful = failures.find(
      (each) =>
        isUnsettled(each.entry) &&
        retriableIn(each.failure.error) !== null &&
        (!each.failure.isKept || rethrown.includes(each)),
    );
    for (const { entry, failure } of rethrown) {
      if (failure.step < (doubtful?.failure.step ?? 0)) continue;
      for (const later of entry.failures) later.isKept &&= later.step < failure.step;
      // The next run need not reach what followed it, such as a compensation.
      for (const later of entries) if (later.startStep > failure.step) later.startStep = 0;
    }
    return rethrown.map(({ entry: { name, startedAtMs }, failure }) => ({ name, startedAtMs, error: failure.error }));
  }

  /** What to store after a run that has not committed. Writing all renews their retention. */
  allStates(): Map<string, CallState> {
    return this.#states(() => this.#ofOtherPayload.length === 0);
  }

  /** The calls whose records go if the handler commits now. */
  settled(): string[] {
    return [...this.#entries.values()].filter((entry) => !isUnsettled(entry)).map(({ name }) => name);
  }

  unsettled(): UnsettledCall[] {
    const own = [...this.#entries.values()].filter(isUnsettled);
    return this.#ofOtherPayload.concat(own.map(({ name, result }) => ({ name, hasResult: result !== undefined })));
  }

  #add(name: string, state: Partial<CallState>, result?: string | null): Entry {
    const { startedAtMs = 0, startStep = 0, endStep, isInDoubt = false } = state;
    const failures = (state.failures ?? []).map(({ step, error }) => ({
      step,
      error: decodeError(error),
      recorded: error,
      isKept: true,
    }));
    const entry = {
      name,
      startedAtMs,
      startStep,
      endStep,
      result,
      isInDoubt,
      failures,
      isRunning: false,
      delivered: 0,
      isChanged: false,
    };
    this.#entries.set(name, entry);
    return entry;
  }

  #end(name: string): Entry {
    const entry = this.#entries.get(name)!;
    this.#step++;
    entry.isRunning = false;
    entry.isChanged = true;
    return entry;
  }

  #states(isWanted: (entry: Entry) => boolean): Map<string, CallState> {
    const states = new Map<string, CallState>();
    for (const entry of this.#entries.values()) {
      if (!isWanted(entry)) continue;
      const { name, startedAtMs, startStep, endStep } = entry;
      const failures = entry.failures
        .filter(({ isKept }) => isKept)
        .map(({ step, recorded }) => ({ step, error: recorded }));
      states.set(name, { startedAtMs, startStep, endStep, isInDoubt: entry.isInDoubt || entry.isRunning, failures });
      entry.isChanged = false;
    }
    return states;
  }
}

function isUnsettled({ result, delivered, failures, isInDoubt, isRunning }: Entry): boolean {
  return result === undefined ? isInDoubt || isRunning : delivered <= failures.length;
}
