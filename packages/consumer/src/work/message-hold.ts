import type { SendonceError } from '@sendonce/foundation';
import type { ConsumerMessage } from '../model/message.ts';
import type { Observer } from '../observe/observer.ts';
import type { ReportScope } from '../observe/report-scope.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Partition } from '../partition/partition.ts';
import type { Pass } from '../partition/pass.ts';
import type { Skips } from '../partition/skips.ts';
import { backOff } from './back-off.ts';
import type { PartitionBlock } from './partition-block.ts';

/** With `holdKeys`, makes a failed message block only its key, not its partition. */
export interface KeyHolder {
  /** Reports that the key waits because of `error`, and lets other keys run. */
  hold(error: SendonceError, scope: ReportScope): void;
  /** Waits for the backoff. Resolves with true when the retry may start, and with false after a seek or revocation. */
  awaitRetry(waitMs: number, isOutage: boolean): Promise<boolean>;
  /** Like `hold` and then `awaitRetry`, for a wait that is no failure. */
  wait(waitMs: number): Promise<boolean>;
}

export interface HoldDependencies {
  readonly options: ResolvedOptions;
  readonly observer: Observer;
  readonly skips: Skips;
  readonly partition: Partition;
  readonly block: PartitionBlock;
}

/**
 * Keeps one message in its place between two attempts, and reports why. The message holds up its key with `holdKeys`, and otherwise its
 * partition. Each wait resolves with false after a seek or revocation.
 */
export class MessageHold {
  readonly message: ConsumerMessage;
  /** The run through the partition in which the message was read. A seek or revocation cancels it. */
  readonly pass: Pass;
  readonly #key: KeyHolder | undefined;
  readonly #deps: HoldDependencies;

  constructor(message: ConsumerMessage, pass: Pass, key: KeyHolder | undefined, deps: HoldDependencies) {
    this.message = message;
    this.pass = pass;
    this.#key = key;
    this.#deps = deps;
  }

  get isOfKey(): boolean {
    return this.#key !== undefined;
  }

  /** Whether an operator has given the message up with `sendonce skip`. */
  get isSkipped(): boolean {
    return this.#deps.skips.has(this.#deps.partition, this.message);
  }

  /** Returns a hold of the same message that blocks the whole partition. */
  ofPartition(): MessageHold {
    return new MessageHold(this.message, this.pass, undefined, this.#deps);
  }

  report(error: SendonceError, scope: ReportScope): void {
    const { block } = this.#deps;
    if (this.#key === undefined) block.report(error, this.message.offset, scope);
    else {
      block.remove(this.message.offset);
      this.#key.hold(error, scope);
    }
  }

  /** Waits until the handler may run again, or an operator skips the message. */
  awaitRetry(waitMs: number, isOutage: boolean): Promise<boolean> {
    const { partition, options } = this.#deps;
    // An operator may have skipped the message while the policy ran.
    return (
      this.#key?.awaitRetry(this.isSkipped ? 1 : waitMs, isOutage) ??
      backOff(waitMs, partition, this.pass, options.runtime, () => this.isSkipped)
    );
  }

  /** Waits until the failure policy may be called again. */
  awaitPolicyRetry(waitMs: number): Promise<boolean> {
    const { partition, options } = this.#deps;
    return this.#key?.awaitRetry(waitMs, false) ?? backOff(waitMs, partition, this.pass, options.runtime);
  }

  async awaitDue(untilMs: number): Promise<boolean> {
    const { partition, options, observer, block } = this.#deps;
    const { topic, offset } = this.message;
    const { waits } = partition.handling;
    const sleepMs = Math.min(Math.max(untilMs - options.runtime.wallClockMs(), 100), 3_600_000);
    block.remove(offset);
    observer.event({ type: 'message-waiting', topic, partition: partition.partition, offset, untilMs });
    waits.set(offset, { untilMs });
    const isCutShort = (): boolean => this.isSkipped || (waits.get(offset)?.untilMs === 0 && !partition.isPaused);
    const isWanted = await (this.#key?.wait(sleepMs) ??
      backOff(sleepMs, partition, this.pass, options.runtime, isCutShort));
    waits.delete(offset);
    return isWanted;
  }
}
