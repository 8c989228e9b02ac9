/**
 * Under `sendonce dev`, the web page shows why an event is failing. That text may quote a record, so it must never reach a real broker, and
 * is not part of the group's own commits. A consumer of the development broker commits it as metadata to a second group that has no
 * members. Nothing deletes that commit, so its reader must ignore the errors of messages that the group has since finished.
 */

import { defaultRequestTimeoutMs, type Runtime, surroundings, thrownAt } from '@sendonce/foundation';
import { offsetCommit, protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { Coordinator } from '../group/coordinator.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Partition } from './partition.ts';
import { skipGroupOf } from './skips.ts';

/** Why the last attempt at a message has failed. */
export interface LastError {
  readonly offset: number;
  /** The error's message, redacted as in the log, and followed by the file and line of the application's code that threw it, if known. */
  readonly text: string;
}

/** Returns the group to which errors are committed. Its name ends in `.sendonce-skips`, so every release hides it in its lists of groups. */
export const errorGroupOf = (groupId: string): string => skipGroupOf(`${groupId}.sendonce-errors`);

/** Brokers accept 4,096 characters of metadata. */
const maxCharacters = 4_000;
const maxKept = 20;
/** The OffsetCommit versions that identify a topic by its name. Later ones need its ID. */
const versions = { min: 2, max: 9 };

/** Encodes the errors as JSON pairs of a text and its offsets. If not all fit, those of the newest messages are kept. */
export function encodeLastErrors(errors: ReadonlyMap<number, string>): string {
  const offsetsByText = new Map<string, number[]>();
  let encoded = '[]';
  for (const [offset, text] of [...errors].sort(([a], [b]) => b - a)) {
    offsetsByText.set(text, [...(offsetsByText.get(text) ?? []), offset]);
    const longer = JSON.stringify([...offsetsByText]);
    if (longer.length > maxCharacters) break;
    encoded = longer;
  }
  return encoded;
}

/** Parses the result of {@link encodeLastErrors}. Returns an empty list for any other metadata. */
export function lastErrorsIn(metadata: string): LastError[] {
  try {
    const pairs: [unknown, unknown[]][] = JSON.parse(metadata);
    return pairs.flatMap(([text, offsets]) =>
      offsets.map((offset) => ({ offset: Number(offset), text: String(text) })),
    );
  } catch {
    return [];
  }
}

/** Appends the application's line that threw `error`, if the stack has one, to `reason`, as in `No tax rate (at src/billing.ts:12:9)`. */
function withLine(reason: string, error: unknown): string {
  const frames = thrownAt(error)?.split('\n') ?? [];
  const own = frames.filter((frame) => !/node_modules|[ (]node:/.test(frame)).join('\n');
  const line = /[^/\\\n]{1,80}[/\\][^/\\\n]{1,80}:\d+:\d+/.exec(own)?.[0];
  return line === undefined ? reason : `${reason} (at ${line})`;
}

interface Dependencies {
  readonly groupId: string;
  readonly transport: ProtocolTransport;
  readonly runtime: Runtime;
}

interface Failing {
  /** The text of each failing message's last error, by the message's offset. */
  readonly errors: Map<number, string>;
  /** The offsets of the latest messages that `onGiveUp` has finished, oldest first. Their errors are kept, as no dead letter has them. */
  readonly kept: number[];
  committed: string | null;
  isCommitting: boolean;
}

/** Reports the errors of one consumer's failing messages to the development broker. */
export class LastErrors {
  readonly #deps: Dependencies;
  readonly #clusterId: string;
  readonly #coordinator: Coordinator;
  readonly #failing = new WeakMap<Partition, Failing>();

  /** Returns `null` outside `sendonce dev`, since only the development broker may be sent the errors' texts. */
  static of(deps: Dependencies): LastErrors | null {
    const { errorsClusterId } = surroundings.tuning();
    return errorsClusterId === null ? null : new LastErrors(deps, errorsClusterId);
  }

  private constructor(deps: Dependencies, clusterId: string) {
    const { transport, groupId, runtime } = deps;
    this.#deps = deps;
    this.#clusterId = clusterId;
    this.#coordinator = new Coordinator(transport, errorGroupOf(groupId), runtime, defaultRequestTimeoutMs, 'skips');
  }

  failed(partition: Partition, { offset }: ConsumerMessage, reason: string, error: unknown): void {
    // A test under `sendonce dev` may use another cluster than the development broker. That must not get a text that may quote a record.
    if (this.#deps.transport.clusterId !== this.#clusterId) return;
    const failing = this.#failing.get(partition) ?? {
      errors: new Map(),
      kept: [],
      committed: null,
      isCommitting: false,
    };
    this.#failing.set(partition, failing);
    failing.errors.set(Number(offset), withLine(reason, error));
    if (!failing.isCommitting) void this.#commit(partition, failing);
  }

  settled(partition: Partition, { offset }: ConsumerMessage): void {
    const failing = this.#failing.get(partition);
    if (!failing?.kept.includes(Number(offset))) failing?.errors.delete(Number(offset));
  }

  /** Keeps the error of a message that `onGiveUp` has finished, for the web page of `sendonce dev`, since no dead letter records it. */
  keep(partition: Partition, { offset }: ConsumerMessage): void {
    const failing = this.#failing.get(partition);
    if (failing !== undefined && failing.kept.push(Number(offset)) > maxKept)
      failing.errors.delete(failing.kept.shift()!);
  }

  /** Removes a message's earlier error when its handler throws a `NotYetError`. The web page would show it until the message ends. */
  withdraw(partition: Partition, { offset }: ConsumerMessage): void {
    const failing = this.#failing.get(partition);
    if (failing?.errors.delete(Number(offset)) && !failing.isCommitting) void this.#commit(partition, failing);
  }

  /** Commits the errors only if they changed, as each commit grows the broker's journal. Never rejects: the next failure retries. */
  async #commit({ topic, partition }: Partition, failing: Failing): Promise<void> {
    const groupId = errorGroupOf(this.#deps.groupId);
    failing.isCommitting = true;
    try {
      for (
        let metadata = encodeLastErrors(failing.errors);
        metadata !== failing.committed;
        metadata = encodeLastErrors(failing.errors)
      ) {
        const partitions = [{ partitionIndex: partition, committedOffset: 0n, committedMetadata: metadata }];
        const request = { groupId, generationIdOrMemberEpoch: -1, topics: [{ name: topic, partitions }] };
        const { body } = await this.#coordinator.request(offsetCommit, request, { versions });
        if (body.topics[0]?.partitions[0]?.errorCode !== protocolErrorCodes.NONE) return;
        failing.committed = metadata;
      }
    } catch {
      // A failed commit is ignored, because the consumer has also logged the message's error.
    } finally {
      failing.isCommitting = false;
    }
  }
}
