/**
 * Runs *suspects* alone. A message that kills its process never reports a failure, so it would crash one owner after another. After
 * repeated crashes at one position, the next messages are suspected of that; `partition/crashes.ts` explains how crashes are counted. A
 * crash can be blamed on a message only if nothing else was starting, so for each suspect:
 *
 * 1. A gate closes, which keeps all consumers of the process from starting other attempts.
 * 2. An offset commit records one more crash for the suspect, in advance, since a dying process cannot record anything.
 * 3. The handler runs.
 * 4. If the process survives, a second commit takes that crash back, and the gate opens.
 *
 * A suspect that has crashed often enough does not run, but fails with `HANDLER_CRASHED`, and the failure policy decides.
 */
import { type Runtime, SendonceError, within } from '@sendonce/kafka-protocol/common';
import { AttemptFailure, type Delivery, type Step } from '../middleware/delivery.ts';
import { DeliveryContext } from '../middleware/delivery-context.ts';
import type { Pipeline } from '../middleware/pipeline.ts';
import type { Committer } from '../partition/committer.ts';
import type { CrashCount } from '../partition/crashes.ts';
import type { CallStage } from '../partition/handling-state.ts';
import type { Partition } from '../partition/partition.ts';
import type { Pass } from '../partition/pass.ts';
import type { Skips } from '../partition/skips.ts';

/** The longest that a suspect keeps the process's other handlers from starting, in case it hangs. */
const aloneMaxMs = 60_000;
/** How long a suspect waits for the commit of its crash count. After that it runs anyway, and a crash may go uncounted. */
const commitMaxMs = 2_000;

/** Keeps all consumers of a process from starting other attempts while a suspect is running or waiting to run. */
class Gate {
  /** How many suspects are running or waiting to run. */
  suspects = 0;
  /** Whether a suspect (a message that may have crashed an earlier process) is running. No other message may start meanwhile. */
  isTaken = false;
  readonly #waiting = new Set<Partition>();

  /**
   * Waits for as long as `isClosed` returns true.
   * @throws {SendonceError} after a seek or a revocation. The caller then ignores any error, so this does not count as a failure.
   */
  async waitWhile(isClosed: () => boolean, partition: Partition, pass: Pass): Promise<void> {
    while (isClosed() && !pass.isCancelled) {
      this.#waiting.add(partition);
      await partition.wait();
    }
    if (pass.isCancelled)
      throw new SendonceError(`Partition ${partition.name} was revoked, or moved by a seek.`, {
        code: 'PARTITION_REVOKED',
      });
  }

  wake(): void {
    for (const partition of this.#waiting) partition.wake();
    this.#waiting.clear();
  }
}

/**
 * One gate for each `Runtime` object. A process normally has one runtime, so all its consumers share a gate. They must, because a message
 * of one group that kills the process also kills the handlers of the other groups.
 */
const gates = new WeakMap<Runtime, Gate>();

interface Dependencies {
  readonly committer: Committer;
  readonly skips: Skips;
  readonly runtime: Runtime;
  /**
   * The runtime from the options, which the consumers of a process share, so it serves as the key of their gate. `runtime` would not do,
   * since it is this consumer's own wrapper around the shared one.
   */
  readonly sharedRuntime: Runtime;
}

/** Wraps a pipeline so that suspects run alone, and other attempts wait for them. */
export function withSuspectsAlone(
  pipeline: Pipeline,
  { committer, skips, runtime, sharedRuntime }: Dependencies,
): Pipeline {
  const gate = gates.get(sharedRuntime) ?? new Gate();
  gates.set(sharedRuntime, gate);
  const hasNoSuspects = ({ commits }: Partition): boolean =>
    gate.suspects === 0 && commits.crashes?.hasSuspects !== true;

  /** Runs an attempt whose wait is over. Until then, `health()` must not blame the attempt's handler for its partition's standstill. */
  const admit = (delivery: Delivery): Promise<unknown> => inStage('admitted', delivery, pipeline.run);

  async function runAlone(delivery: Delivery, crashes: CrashCount, offset: number): Promise<void> {
    const { partition } = delivery;
    const { pass } = partition;
    const commit = (): Promise<unknown> => within(commitMaxMs, committer.commit([partition]), runtime);
    const run = async (): Promise<void> => {
      crashes.begin(offset);
      try {
        await commit();
        await gate.waitWhile(() => partition.isPaused, partition, pass);
        const attempt = Math.max(delivery.context.attempt, partition.triesBefore + crashes.crashesOf(offset) + 1);
        await admit({ ...delivery, context: new DeliveryContext(partition, attempt), following: undefined });
      } finally {
        crashes.end(offset, pass.isCancelled);
        await commit();
      }
    };
    let running: Promise<void>;
    gate.suspects++;
    try {
      do await gate.waitWhile(() => gate.isTaken, partition, pass);
      while (gate.isTaken);
      gate.isTaken = true;
      running = run();
      const { promise: isAbandoned, resolve } = Promise.withResolvers<unknown>();
      partition.abandoned.addEventListener('abort', resolve);
      await within(aloneMaxMs, Promise.race([running.catch(() => {}), isAbandoned]), runtime);
      partition.abandoned.removeEventListener('abort', resolve);
      gate.isTaken = false;
    } finally {
      gate.suspects--;
      gate.wake();
    }
    return running;
  }

  async function runAmongSuspects(delivery: Delivery): Promise<unknown> {
    const { partition, messages } = delivery;
    const { crashes } = partition.commits;
    const offset = Number(messages[0]!.offset);
    if (crashes === null || messages.length > 1 || !crashes.isSuspect(offset)) {
      await gate.waitWhile(() => gate.suspects > 0 || partition.isPaused, partition, partition.pass);
      return admit(delivery);
    }
    const count = crashes.crashesOf(offset);
    try {
      if (!crashes.takeFailure(offset)) return await runAlone(delivery, crashes, offset);
      // An operator may have given the message up with `sendonce skip`, so the skips are loaded now. Otherwise the retry could kill the
      // process before the periodic check loads them.
      await skips.refresh([partition]);
      throw crashed(count);
    } catch (thrown) {
      const failure = AttemptFailure.of(thrown);
      failure.crashes = count - (isCrash(thrown) ? 1 : 0);
      throw failure;
    }
  }

  return {
    ...pipeline,
    run: (delivery) =>
      hasNoSuspects(delivery.partition) ? pipeline.run(delivery) : inStage('amongSuspects', delivery, runAmongSuspects),
    runOne: (message, template, following) =>
      hasNoSuspects(template.partition)
        ? pipeline.runOne(message, template, following)
        : inStage('amongSuspects', { ...template, messages: [message], following }, runAmongSuspects),
  };
}

async function inStage(stage: CallStage, delivery: Delivery, step: Step): Promise<unknown> {
  const { handling } = delivery.partition;
  handling.enter(stage);
  try {
    return await step(delivery);
  } finally {
    handling.leave(stage);
  }
}

const crashCode = 'HANDLER_CRASHED';

function crashed(count: number): SendonceError {
  const what = `The process has ended ${count} times while it handled only this message, as when it runs out of memory or calls process.exit.`;
  return new SendonceError(what, { code: crashCode });
}

function isCrash(thrown: unknown): boolean {
  return thrown instanceof SendonceError && thrown.code === crashCode;
}
