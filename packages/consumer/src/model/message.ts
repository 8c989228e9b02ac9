/** Headers in the order in which they were written: a list of pairs, to be passed on as it is, with a lookup by name. */
export class MessageHeaders extends Array<readonly [name: string, value: Buffer | null]> {
  /** What `map` and its like return is a plain array. */
  static override get [Symbol.species](): ArrayConstructor {
    return Array;
  }

  /** The value of the last header of that name, which is the one that counts in Kafka. `undefined` where there is none. */
  get(name: string): Buffer | null | undefined {
    for (let index = this.length - 1; index >= 0; index--) {
      const header = this[index]!;
      if (header[0] === name) return header[1];
    }
    return undefined;
  }
}

/** A message as handlers get it, whatever the transport (rule H6). */
export interface ConsumerMessage {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  /** Epoch of the leader that appended it; -1 where unknown. `tx.consumed` commits it with the offset, so that log truncation is detected. */
  readonly leaderEpoch?: number | undefined;
  /** Milliseconds since 1970-01-01 UTC: the sender's, or the broker's where the topic uses LogAppendTime. */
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
