// Reads what the Redis store has written, and settles calls, for the `sendonce` command. Every request names one key, so it works on a
// sharded server too, and none scans the keyspace. Only `change` writes.

import type { CallChange, CallInspector, CallScan, InspectedEvent } from '../model/call-inspection.ts';
import { type CallLog, revised, withoutCalls } from '../model/call-logs.ts';
import { LeaseLostError } from '../model/errors.ts';
import type { EventId } from '../model/event-id.ts';
import { type IdentifiedTopic, readersOf } from '../model/owners.ts';
import type { StoredRecord } from '../model/store.ts';
import { eventNamespaceOf } from '../postgres/kept-calls.ts';
import { readAnnouncements } from './announcements.ts';
import { RedisCalls } from './calls.ts';
import { keyHead, leaseHead, type RedisClient, runScript } from './client.ts';
import { sharedScript } from './lease-scripts.ts';
import { decodeMessages, decodeResponse } from './value.ts';

/** Returns the claim's time and the message of the key at index ARGV[1] of a shared lease, or nil unless that key is done. */
const readShared = sharedScript(`
local lease, index = lease_of(KEYS[1], nil), ARGV[1] + 1
if not lease or not is_done(states_of(lease)[index]) then return false end
return { struct.pack('>d', lease.claimed_ms), messages_of(KEYS[1], lease)[index] }
`);

/** The first bytes of the values that `decodeResponse` gets as they are stored. Any other key is held or released. */
const mayBeDone = Buffer.from('DRS');
/** More would fill the client's memory, and spend each request's timeout in its queue. */
const eventsAtOnce = 500;

export interface RedisReader {
  readonly groupId: string;
  readonly namespace: string;
}

export class RedisInspector implements CallInspector {
  readonly #client: RedisClient;
  readonly #prefix: string;
  readonly #logs: RedisCalls;

  /** `prefix` must include the client's `keyPrefix`, and `client` must not add that again. */
  constructor(client: RedisClient, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
    this.#logs = new RedisCalls(client, prefix);
  }

  /** Returns the groups that have read these topics with this store. Up to 0.12.0, a group did not say what its namespace is. */
  async readers(topics: readonly IdentifiedTopic[]): Promise<RedisReader[]> {
    const lists = await inBatches(topics, (topic) => readAnnouncements(this.#client, this.#prefix, readersOf(topic)));
    return [...new Set(lists.flat().map(({ entry }) => entry))].flatMap((entry) => {
      const { groupId, namespace }: Partial<RedisReader> = JSON.parse(entry);
      return groupId === undefined ? [] : { groupId, namespace: namespace ?? groupId };
    });
  }

  /** Returns, for each event, the record that was handled under its idempotency key, or `null`. */
  handled(events: readonly EventId[]): Promise<(StoredRecord | null)[]> {
    return inBatches(events, (event) => this.#handled(event));
  }

  /** Leaves out the events whose calls were all refused, which the store's index does not list. */
  async *pages({ pageSize }: CallScan): AsyncGenerator<InspectedEvent[]> {
    const listed = await this.#logs.listed();
    for (let from = 0; from < listed.length; from += pageSize) yield this.read(listed.slice(from, from + pageSize));
  }

  async read(events: readonly EventId[]): Promise<InspectedEvent[]> {
    const found = await inBatches(events, (event) => this.#inspect(event));
    return found.map(({ event }) => event).filter(({ rows }) => rows.length > 0);
  }

  async readKeys(keys: readonly Buffer[]): Promise<InspectedEvent[]> {
    const wanted = new Set(keys.map((key) => key.toString('hex')));
    const isWanted = ({ namespace, key }: EventId): boolean =>
      wanted.has(key.toString('hex')) && namespace === eventNamespaceOf(namespace);
    return this.read((await this.#logs.listed()).filter(isWanted));
  }

  async change(events: readonly EventId[], change: CallChange): Promise<void> {
    await inBatches(events, async (id) => {
      for (;;) {
        const { event, log } = await this.#inspect(id);
        const rows = event.rows.length === 0 ? null : change(event);
        if (rows === null) return;
        const logged = rows.map(
          (row) =>
            event.rows.find(({ name, result }) => name === row.name && result === row.result) ?? {
              ...row,
              recordedAtMs: Date.now(),
            },
        );
        // Unless the key is done, a run that has returned has settled nothing.
        const to = revised(log, { rows: logged, settled: event.handled === null ? null : [] });
        const result = await this.#logs.replace({ event: id, from: log, to });
        if (result === 'changed') return;
        if (result === 'lease-lost') throw new LeaseLostError('the event has been claimed again meanwhile; try again');
      }
    });
  }

  /** The key is read first, or a handler that finishes between the two requests would look as if it had left its calls unsettled. */
  async #inspect({ namespace, key }: EventId): Promise<{ readonly event: InspectedEvent; readonly log: CallLog }> {
    const source = (await this.#handled({ namespace, key }))?.source;
    const log = await this.#logs.read({ namespace, key });
    const handled = source ?? (log.handledAtMs === undefined ? null : { topic: null, partition: null, offset: null });
    const { rows } = handled === null || log.settled === null ? log : withoutCalls(log, log.settled);
    return { log, event: { namespace, eventNamespace: eventNamespaceOf(namespace), key, rows, handled } };
  }

  async #handled({ namespace, key }: EventId): Promise<StoredRecord | null> {
    const name = Buffer.concat([Buffer.from(keyHead(this.#prefix, namespace)), key]);
    const value = await this.#client.callBuffer('get', name);
    if (!Buffer.isBuffer(value) || !mayBeDone.includes(value[0] ?? 0)) return null;
    const stored = decodeResponse(value);
    if (stored.state !== 'shared') return stored.state === 'done' ? stored.record : null;
    const reply = await runScript(this.#client, readShared, [leaseHead(this.#prefix) + stored.leaseId], [stored.index]);
    if (!Array.isArray(reply)) return null;
    const [claimedAt, message]: Buffer[] = reply;
    const [record = null] = decodeMessages(message!, claimedAt!.readDoubleBE(0));
    return record;
  }
}

async function inBatches<T, R>(items: readonly T[], send: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let from = 0; from < items.length; from += eventsAtOnce)
    results.push(...(await Promise.all(items.slice(from, from + eventsAtOnce).map(send))));
  return results;
}
