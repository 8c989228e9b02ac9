/** Runs `onGiveUp` in the handler's place. give-up-records.ts explains how its effects and the handler's exclude each other. */
import type { GivenUp, HandlerHost } from '@sendonce/consumer/internal';
import { giveUpMarker } from '@sendonce/consumer-dedup/internal';
import { ConfigError } from '@sendonce/foundation';
import { type CallRecords, type Claim, type FoundCalls, Run } from '@sendonce/postgres';
import { waiting } from '../calls/errors.ts';
import type { GroupCalls } from '../calls/group-calls.ts';
import { clientPartOf } from '../model/client-run.ts';
import type { GiveUpContext } from '../model/give-up.ts';
import { EarlierCalls } from './earlier-calls.ts';
import { GiveUpClaim } from './give-up-claim.ts';
import { GiveUpRecords, handlersCallsIn, hasBegunGiveUp, hasConflict, markerOf } from './give-up-records.ts';
import { originalOf } from './give-up-refusal.ts';
import type { HandlerRunner } from './handler-runner.ts';

export type GiveUpHook = (event: never, context: never) => unknown;

/** Returns a runner that calls `hook` for an event that is being given up, and otherwise the handler. */
export function withGiveUp(run: HandlerRunner, hook: GiveUpHook, group: GroupCalls): HandlerRunner {
  return (handler, given, context, host, actions) => {
    const { givenUp } = host;
    if (givenUp === undefined) return run(handler, given, context, host, actions);
    return GiveUpRun.begin(Run.current()!, host, givenUp, group).then((giveUp) =>
      giveUp.around(() => run((event, own) => giveUp.invoke(hook, event, own), given, context, host, actions)),
    );
  };
}

interface Parts {
  readonly handlerRun: Run;
  readonly claim: Claim;
  readonly records: CallRecords;
  readonly host: HandlerHost;
  readonly givenUp: GivenUp;
  readonly group: GroupCalls;
}

/** One run of the hook. */
class GiveUpRun {
  readonly #parts: Parts;
  readonly #own: GiveUpRecords;
  readonly #earlier: EarlierCalls;
  /** Whether the hook may have had an effect other than a call, if no transaction rolls that back. */
  #mayHaveWritten: boolean;

  /** Stores the marker. An event that conflicts with another payload is refused, since the effects for that payload are not its own. */
  static async begin(handlerRun: Run, host: HandlerHost, givenUp: GivenUp, group: GroupCalls): Promise<GiveUpRun> {
    const claim = handlerRun.claim!;
    const records = claim.callRecords;
    if (records === null) throw new ConfigError('Option onGiveUp needs a store that records calls.', ['onGiveUp']);
    const mark = async (found: FoundCalls): Promise<FoundCalls | null> => {
      if (hasConflict(found)) return null;
      givenUp.error = originalOf(givenUp.error);
      await records.write(markerOf(givenUp, group.settings.runtime.wallClockMs()), 0);
      return found;
    };
    records.admit(giveUpMarker);
    // Above `read committed`, a handler whose transaction has begun does not see the marker, and can still commit.
    const found = await records.during(giveUpMarker, mark, true).catch((cause: unknown) => {
      const error = waiting(giveUpMarker, cause);
      host.markAsOutage(error, 0);
      throw error;
    });
    if (found === null) throw givenUp.error;
    return new GiveUpRun({ handlerRun, claim, records, host, givenUp, group }, found);
  }

  private constructor(parts: Parts, found: FoundCalls) {
    const { handlerRun, claim, records, givenUp } = parts;
    this.#parts = parts;
    this.#earlier = new EarlierCalls(handlersCallsIn(found), claim);
    this.#own = new GiveUpRecords(records, found, (name) => this.#earlier.requireSeen(`make the call "${name}"`));
    this.#mayHaveWritten = hasBegunGiveUp(found);
    givenUp.state = 'unfinished';
    handlerRun.claim = new GiveUpClaim(claim, this.#own);
    records.onEnd((isCommitted) => this.#ended(isCommitted));
  }

  /** Calls the hook. `context` is the one that `currentContext()` returns, so it is extended and not copied. */
  async invoke(hook: GiveUpHook, event: unknown, context: object): Promise<void> {
    const { handlerRun, givenUp } = this.#parts;
    const added: Pick<GiveUpContext, 'error' | 'earlierCalls'> = {
      error: givenUp.error,
      earlierCalls: () => this.#earlier.list(),
    };
    const part = clientPartOf(handlerRun)!;
    const { gate } = part;
    // A run has a gate only without a transaction, where an event leaves at once.
    part.gate = gate && {
      beforePublish: (kinds) => {
        this.#earlier.requireSeen('publish');
        this.#mayHaveWritten = true;
        return gate.beforePublish(kinds);
      },
    };
    await hook(event as never, Object.assign(context, added) as never);
    this.#mayHaveWritten = true;
  }

  /** Runs the hook through `run`, which also waits for the hook's calls and events. */
  async around(run: () => unknown): Promise<void> {
    const { host, givenUp } = this.#parts;
    try {
      await run();
    } catch (error) {
      // A hook that is interrupted has not chosen where it stops, so it may be half done.
      this.#mayHaveWritten ||= error !== givenUp.error && host.isInterruption(error);
      throw error;
    }
    this.#earlier.requireSeen('finish the event');
    this.#own.finishWithCommit(this.#earlier.history.settled());
  }

  async #ended(isCommitted: boolean): Promise<void> {
    const { claim, records, host, givenUp, group } = this.#parts;
    await this.#own.ended(isCommitted);
    if (isCommitted) {
      for (const call of this.#earlier.history.unsettled())
        group.reportUnsettled(call, claim.callKey(call.name), this.#parts);
      return;
    }
    if (this.#own.hasActed || (this.#mayHaveWritten && !claim.hasTransaction) || host.abandoned.aborted) return;
    try {
      await records.write(markerOf('withdrawn', group.settings.runtime.wallClockMs()), 0);
      givenUp.state = 'withdrawn';
    } catch {
      // A marker that stays is safe: a replay then runs the hook again.
    }
  }
}
