import type { SendonceError } from '@sendonce/foundation';
import type { ConsumerMessage } from '../model/message.ts';
import type { ReportScope } from '../observe/report-scope.ts';
import type { CancelToken } from '../partition/cancel-token.ts';
import { backOff } from './back-off.ts';
import type { PartitionParts } from './parts.ts';

/** With `holdKeys`, makes a failed message block only its key, not its partition. */
export interface KeyHolder {
  /** Reports that the key waits because of `error`, and lets other keys run. */
  hold(error: SendonceError, scope: ReportScope): void;
  /** Waits for the backoff. Resolves with true when the retry may start, and with false after a seek or revocation. */
  awaitRetry(waitMs: number, isOutage: boolean): Promise<boolean>;
  /** Notes that the key waits after a `NotYetError`, which is no failure. */
  holdUntilDue(): void;
}

/** A message's share of its partition's `concurrency`, which it gives up while it waits after a `NotYetError`. */
export interface MessageSlot {
  leave(): void;
  /** Resolves when the message has a slot again, or needs none after a seek or revocation. */
  reenter(): Promise<unknown>;
  /** Set with `holdKeys`. */
  readonly key?: KeyHolder;
}

/**
 * Keeps one message in its place between two attempts, and reports why. The message blocks only its key with `holdKeys`, and otherwise its
 * partition. Each wait resolves with false after a seek or revocation.
 */
export class PendingMessage {
  readonly message: ConsumerMessage;
  /** The cancellation token under which the message was read. A seek or revocation cancels it. */
  readonly token: CancelToken;
  readonly #key: KeyHolder | undefined;
  readonly #slot: MessageSlot | undefined;
  readonly #deps: PartitionParts;

  constructor(message: ConsumerMessage, token: CancelToken, slot: MessageSlot | undefined, deps: PartitionParts) {
    this.message = message;
    this.token = token;
    this.#key = slot?.key;
    this.#slot = slot;
    this.#deps = deps;
  }

  get isOfKey(): boolean {
    return this.#key !== undefined;
  }

  /** Whether an operator has given the message up with `sendonce skip`. */
  get isSkipped(): boolean {
    return this.#deps.skips.has(this.#deps.partition, this.message);
  }

  /** Returns an object for the same message that blocks the whole partition while it waits, even with `holdKeys`. */
  ofPartition(): PendingMessage {
    return new PendingMessage(this.message, this.token, undefined, this.#deps);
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
      backOff(waitMs, partition, this.token, options.runtime, () => this.isSkipped)
    );
  }

  /** Waits until the failure policy may be called again. */
  awaitPolicyRetry(waitMs: number): Promise<boolean> {
    const { partition, options } = this.#deps;
    return this.#key?.awaitRetry(waitMs, false) ?? backOff(waitMs, partition, this.token, options.runtime);
  }

  /** Reports that the message waits after a `NotYetError`, which ends any error that it had. */
  reportWait(): void {
    this.#deps.block.remove(this.message.offset);
    this.#key?.holdUntilDue();
  }

  leaveSlot(): void {
    this.#slot?.leave();
  }

  /** Waits for a slot again, and for as long as the partition is paused, unless an operator skips the message. */
  async reenter(): Promise<boolean> {
    const { partition, options } = this.#deps;
    await this.#slot?.reenter();
    const isSkipped = (): boolean => this.isSkipped;
    return !this.token.isCancelled && (isSkipped() || backOff(0, partition, this.token, options.runtime, isSkipped));
  }
}
