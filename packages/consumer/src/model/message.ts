/**
 * Record headers in their original order: an array of pairs that a producer accepts unchanged, with
 * lookup by name.
 */
export class MessageHeaders extends Array<readonly [name: string, value: Buffer | null]> {
  /** `map`, `filter` and similar methods return plain arrays. */
  static override get [Symbol.species](): ArrayConstructor {
    return Array;
  }

  /**
   * The value of the last header with this name, like Java's `lastHeader`; `undefined` if there is
   * none.
   */
  get(name: string): Buffer | null | undefined {
    for (let index = this.length - 1; index >= 0; index--) {
      const header = this[index]!;
      if (header[0] === name) return header[1];
    }
    return undefined;
  }
}

/** A consumed record, the same for every transport (rule H6). */
export interface ConsumerMessage {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  /** Epoch of the leader that appended it; -1 where unknown. `tx.consumed` commits it with the offset, so that log truncation is detected. */
  readonly leaderEpoch?: number | undefined;
  /**
   * Milliseconds since the Unix epoch: the producer's timestamp, or the broker's if the topic uses
   * LogAppendTime.
   */
  readonly timestamp: number;
  /**
   * With `onFailure`, `dedup` or `transactions`, each handler call gets its own copy of the bytes. Otherwise this is a view of the fetch
   * response, and a retry sees what the handler overwrote in it.
   */
  readonly key: Buffer | null;
  /** As `key`. `null` is a tombstone. */
  readonly value: Buffer | null;
  readonly headers: MessageHeaders;
}

/** Shares headers and bytes with the original. */
export function shallowCopyOf(message: ConsumerMessage): ConsumerMessage {
  // Spelled out, since a spread is slower and this runs for each record.
  const { topic, partition, offset, leaderEpoch, timestamp, key, value, headers } = message;
  return { topic, partition, offset, leaderEpoch, timestamp, key, value, headers };
}

/** Shares no bytes with the original. Keeps what a deduplicator's key function has added or decoded for the handler. */
export function deepCopyOf(message: ConsumerMessage): ConsumerMessage {
  const headers = new MessageHeaders();
  for (const [name, bytes] of message.headers) headers.push([name, copied(bytes)]);
  return { ...message, key: copied(message.key), value: copied(message.value), headers };
}

function copied(bytes: Buffer | null): Buffer | null {
  return bytes instanceof Uint8Array ? Buffer.from(bytes) : bytes;
}
