import type { CallState, FoundCalls } from '@sendonce/postgres';
import { otherBranch, otherPayload } from './errors.ts';
import { errorsIn, isRefusal, retriableIn, wasInterrupted } from './provider-errors.ts';
import { decodeError, encodeError } from './recorded-error.ts';

interface Failure {
  readonly step: number;
  readonly error: unknown;
  /** As it is stored, before the handler could change it. */
  readonly recorded: unknown;
  /** Whether the handler has made another call since, so that later runs get it again. */
  isKept: boolean;
  /** Whether the handler's error asks for another request, so that not even a rerun in this attempt gets it again. */
  isSpent: boolean;
}

/**
 * Whether requests without a result may have had an effect. Either doubt is reported if the handler commits. Only `interrupted` also stops an
 * event that takes another course, since programs written for earlier releases go on after an error that is `unclear`.
 */
type Doubt = 'none' | 'unclear' | 'interrupted';

interface Entry {
  readonly name: string;
  readonly startedAtMs: number;
  startStep: number;
  endStep: number | undefined;
  result: string | null | undefined;
  /** Of requests that have ended, or that an earlier run has started. */
  doubt: Doubt;
  hadOtherPayload: boolean;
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
  /** The calls that this attempt has repeated because another consumer was making them too. */
  readonly #contested: Set<string>;
  #step = 0;

  /** `previous` is the last run in the same attempt, if that has caught failures. */
  constructor(found: FoundCalls, previous: CallHistory | null = null) {
    this.#found = found;
    this.#contested = previous === null ? new Set() : previous.#contested;
    for (const [name, { result, state, isOfOtherPayload }] of found) {
      if (!isOfOtherPayload) {
        const { startStep, endStep = 0, failures } = this.#add(name, state ?? {}, result);
        this.#step = Math.max(this.#step, startStep, endStep, failures.at(-1)?.step ?? 0);
      } else if (result !== undefined || doubtOf(state!) === 'interrupted') {
        this.#ofOtherPayload.push({ name, hasResult: result !== undefined });
      } else if (state!.isInDoubt) {
        // What only failed for another payload is no obstacle to its correction.
        this.#add(name, {
          startedAtMs: state!.startedAtMs,
          isInDoubt: true,
          isOnlyUnclear: true,
          hadOtherPayload: true,
        });
      }
    }
    if (previous !== null) for (const earlier of previous.#entries.values()) this.#takeOverFailures(earlier);
  }

  /** Whether a rerun in this attempt has failures to take over. */
  get hasCaughtFailures(): boolean {
    return [...this.#entries.values()].some(({ failures }) => failures.some(({ isSpent }) => !isSpent));
  }

  /** A rerun that uses no attempt must not repeat a request whose failure the handler has caught, or nothing would limit the requests. */
  #takeOverFailures(earlier: Entry): void {
    const entry = this.#entries.get(earlier.name);
    if (entry === undefined || entry.result !== undefined) return;
    const caught = earlier.failures.filter(({ isSpent }) => !isSpent);
    // Another consumer has recorded failures of its own, which count.
    if (entry.failures.some(({ step }, index) => step !== caught[index]?.step)) return;
    // Another consumer's request may be succeeding, which one more request reveals. Each time, the two would never stop.
    if (entry.startStep > earlier.startStep && !this.#contested.has(entry.name)) {
      this.#contested.add(entry.name);
      return;
    }
    for (const failure of caught.slice(entry.failures.length)) {
      const step = entry.startStep > earlier.startStep ? this.#step + 1 : failure.step;
      this.#step = Math.max(this.#step, step);
      entry.failures.push({ ...failure, step, isKept: false });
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
      for (const failure of other.failures.slice(0, other.delivered)) {
        other.isChanged ||= !failure.isKept;
        failure.isKept = true;
      }
    }
    entry.startStep = ++this.#step;
    entry.isRunning = true;
    entry.isChanged = true;
    return this.#states(({ isChanged }) => isChanged);
  }

  /**
   * The time of the call's first request, if `error` looks more harmless than what an earlier run has left, which the handler cannot see.
   * Otherwise `null`.
   */
  hidesDoubtSince(name: string, error: unknown): number | null {
    const { state, isOfOtherPayload } = this.#found.get(name) ?? {};
    if (state === undefined || isOfOtherPayload) return null;
    const doubt = doubtAfter(error);
    return greater(doubt, doubtOf(state)) === doubt ? null : state.startedAtMs;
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
    entry.doubt = greater(entry.doubt, doubtAfter(error));
    const failure = { step: this.#step, error, recorded: encodeError(error), isKept: false, isSpent: false };
    entry.delivered = entry.failures.push(failure);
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
        (each) => each.startStep > failure.step && each.delivered === 0 && !each.isRunning && mustBeReached(each),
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
    // While the event waits for one provider, another may recover. Only what waiting cannot cure stays caught.
    for (const { entry, failure } of rethrown.length > 0 ? failures : []) {
      failure.isSpent =
        !failure.isKept && (retriableIn(failure.error) !== null || rethrown.some((each) => each.entry === entry));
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
    return this.#ofOtherPayload.concat(
      own.map(({ name, result, hadOtherPayload }) => ({ name, hasResult: result !== undefined && !hadOtherPayload })),
    );
  }

  #add(name: string, state: Partial<CallState>, result?: string | null): Entry {
    const { startedAtMs = 0, startStep = 0, endStep, hadOtherPayload = false } = state;
    // A recorded result stands. If the call's last request has failed too, the result came late or from another consumer, and replaces that failure.
    const lastStep = result === undefined ? Number.POSITIVE_INFINITY : Math.max(startStep, endStep ?? 0);
    const failures = (state.failures ?? [])
      .filter(({ step }) => step <= lastStep)
      .map(({ step, error }) => ({ step, error: decodeError(error), recorded: error, isKept: true, isSpent: false }));
    const entry = {
      name,
      startedAtMs,
      startStep,
      endStep,
      result,
      doubt: doubtOf(state),
      hadOtherPayload,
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
      const doubt = entry.isRunning ? 'interrupted' : entry.doubt;
      states.set(name, {
        startedAtMs,
        startStep,
        endStep,
        isInDoubt: doubt !== 'none',
        isOnlyUnclear: doubt === 'unclear' || undefined,
        hadOtherPayload: entry.hadOtherPayload || undefined,
        failures,
      });
      entry.isChanged = false;
    }
    return states;
  }
}

function isUnsettled({ result, delivered, failures, doubt, isRunning, hadOtherPayload }: Entry): boolean {
  return result === undefined ? doubt !== 'none' || isRunning : delivered <= failures.length || hadOtherPayload;
}

function mustBeReached({ result, doubt }: Entry): boolean {
  return result !== undefined || doubt === 'interrupted';
}

function doubtOf({ isInDoubt, isOnlyUnclear }: Partial<CallState>): Doubt {
  if (!isInDoubt) return 'none';
  return isOnlyUnclear ? 'unclear' : 'interrupted';
}

function doubtAfter(error: unknown): Doubt {
  if (isRefusal(error)) return 'none';
  return wasInterrupted(error) ? 'interrupted' : 'unclear';
}

function greater(one: Doubt, other: Doubt): Doubt {
  return one === 'none' || other === 'interrupted' ? other : one;
}
