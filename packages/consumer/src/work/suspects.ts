/** Runs the suspects of `partition/crashes.ts` alone. */
import { type Runtime, SendonceError, within } from '@sendonce/kafka-protocol/common';
import { AttemptFailure, type Delivery } from '../middleware/delivery.ts';
import { DeliveryContext } from '../middleware/delivery-context.ts';
import type { Pipeline } from '../middleware/pipeline.ts';
import type { Committer } from '../partition/committer.ts';
import type { CrashCount } from '../partition/crashes.ts';
import type { Partition } from '../partition/partition.ts';
import type { Pass } from '../partition/pass.ts';
import type { Skips } from '../partition/skips.ts';

/** A suspect that hangs holds up the process's other handlers for this long. */
const aloneMaxMs = 60_000;
/** Without a response to its commit, a suspect runs anyway, and a crash may go uncounted. */
const commitMaxMs = 2_000;

/** Keeps the attempts of a process's consumers from starting while a suspect runs or waits to. */
class Gate {
  /** How many suspects run or wait. */
  suspects = 0;
  isTaken = false;
  readonly #waiting = new Set<Partition>();

  /** @throws {SendonceError} after a seek or a revocation. What an interrupted partition's handler throws is no failure. */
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

/** By runtime, of which a process has one. A message of one group kills the handlers of the others too. */
const gates = new WeakMap<Runtime, Gate>();

interface Dependencies {
  readonly committer: Committer;
  readonly skips: Skips;
  readonly runtime: Runtime;
  /** The runtime as it was given, which consumers share. */
  readonly sharedRuntime: Runtime;
}

export function withSuspectsAlone(
  pipeline: Pipeline,
  { committer, skips, runtime, sharedRuntime }: Dependencies,
): Pipeline {
  const gate = gates.get(sharedRuntime) ?? new Gate();
  gates.set(sharedRuntime, gate);
  const isCalm = ({ commits }: Partition): boolean => gate.suspects === 0 && commits.crashes?.hasSuspects !== true;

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
        await pipeline.run({ ...delivery, context: new DeliveryContext(partition, attempt), following: undefined });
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

  async function runCarefully(delivery: Delivery): Promise<unknown> {
    const { partition, messages } = delivery;
    const { crashes } = partition.commits;
    const offset = Number(messages[0]!.offset);
    if (crashes === null || messages.length > 1 || !crashes.isSuspect(offset)) {
      await gate.waitWhile(() => gate.suspects > 0, partition, partition.pass);
      return pipeline.run(delivery);
    }
    const count = crashes.crashesOf(offset);
    try {
      if (!crashes.takeFailure(offset)) return await runAlone(delivery, crashes, offset);
      // The next attempt may end the process before the periodic check finds a skip.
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
    run: (delivery) => (isCalm(delivery.partition) ? pipeline.run(delivery) : runCarefully(delivery)),
    runOne: (message, template, following) =>
      isCalm(template.partition)
        ? pipeline.runOne(message, template, following)
        : runCarefully({ ...template, messages: [message], following }),
  };
}

const crashCode = 'HANDLER_CRASHED';

function crashed(count: number): SendonceError {
  const what = `The process has ended ${count} times while it handled only this message, as when it runs out of memory or calls process.exit.`;
  return new SendonceError(what, { code: crashCode });
}

function isCrash(thrown: unknown): boolean {
  return thrown instanceof SendonceError && thrown.code === crashCode;
}
