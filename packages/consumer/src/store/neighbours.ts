/**
 * Refuses a consumer that would silently take events from another open consumer of its client:
 *
 * - In one group, Kafka divides a topic's partitions among the members. With two handlers, each gets only some events.
 * - In two groups with one deduplication namespace, each skips the events that the other has handled.
 *
 * Handlers are compared as objects, since the closures of a loop or a wrapper all have the same source text. Two clients stand for two
 * instances of a service, whose handlers are never the same object. Without a sendonce client, the transports of one cluster that have the
 * same `clientId` count as one client.
 *
 * @limit Consumer: Two handlers with one `groupId` and topic each get only some events. That is refused only within one client, or for
 * `createConsumer` within one process and `clientId`, and not for two different patterns or two `messagesOf` loops. Any other pair looks
 * like two instances of one service. Give each job its own group.
 */

import { ConfigError, platformRuntime, SendonceError, sharedByCopies, within } from '@sendonce/foundation';
import { matchesAny } from '../model/patterns.ts';
import type { ResolvedOptions } from '../options.ts';

/** What a consumer's creator knows beyond the resolved options. */
export interface Origin {
  /** The sendonce client that starts the consumer. */
  readonly client?: object | undefined;
  /** Returns the definition or other decoder that the application has given for a topic. */
  readonly decoderOf?: ((topic: string) => unknown) | undefined;
}

export interface Neighbour extends Origin {
  readonly options: ResolvedOptions;
  /** The store of the consumer's idempotency keys, or `undefined` if it has none, or is allowed to share its namespace. */
  readonly store: object | undefined;
}

/** A wrapper around the application's code sets this property of its handler to what is compared in the handler's place. */
export const handlerIdentity: symbol = Symbol.for('sendonce.handler-identity');

const clusterIdMaxMs = 5_000;

/** The starting and open consumers, oldest first. A hot reload may start one from a new copy of this module. */
const open: Set<Neighbour> = sharedByCopies('open consumers', new Set());

/**
 * Counts a consumer as open until {@link forget}.
 * @throws {ConfigError} for a second handler.
 * @throws {SendonceError} `SHARED_NAMESPACE`.
 */
export async function joinNeighbours(own: Neighbour): Promise<void> {
  // A custom runtime means a simulation, whose consumers stand for separate processes, so they are not compared.
  if (own.client === undefined && own.options.runtime !== platformRuntime) return;
  const earlier = [...open].filter(({ client }) => client === own.client);
  open.add(own);
  for (const other of earlier) {
    const refusal = refusalOf(own, other);
    if (refusal === null) continue;
    if ((own.client !== undefined || (await areOneClient(own, other))) && open.has(other)) throw refusal;
  }
}

export function forget(neighbour: Neighbour): void {
  open.delete(neighbour);
}

/** Whether a consumer of `groupId` is open with the same client, or the same store object, as the one with these options. */
export function runsBeside(options: ResolvedOptions, groupId: string): boolean {
  const own = [...open].find((each) => each.options === options);
  const sharesPart = (other: Neighbour): boolean =>
    (['client', 'store'] as const).some((part) => own?.[part] !== undefined && own[part] === other[part]);
  return [...open].some((other) => other.options.groupId === groupId && sharesPart(other));
}

function refusalOf(own: Neighbour, other: Neighbour): Error | null {
  const { groupId, dedup } = own.options;
  const topics = commonTopics(own.options, other.options);
  if (topics.length === 0) return null;
  if (groupId !== other.options.groupId) {
    if (own.store === undefined || own.store !== other.store || dedup!.namespace !== other.options.dedup!.namespace)
      return null;
    return new SendonceError(
      `Group "${other.options.groupId}" already reads topic "${topics[0]}" with the deduplication namespace "${dedup!.namespace}", so it and group "${groupId}" would each skip the events that the other has handled. Give "${groupId}" its own namespace. If only one of them is to handle each event, set allowSharedNamespace.`,
      { code: 'SHARED_NAMESPACE' },
    );
  }
  const already = (topic: string): string => `Group "${groupId}" already reads topic "${topic}" in this process`;
  if (handlerOf(own) !== handlerOf(other)) {
    const instances = own.client === undefined ? 'its transport another clientId' : 'it another client';
    return new ConfigError(
      `${already(topics[0]!)} with another handler, so each handler would get only some events. Give this one its own groupId, or pass the same function for more members of one job. After a hot reload, close the earlier consumer first. If this one stands for another instance in a test, give ${instances}.`,
      ['groupId'],
    );
  }
  const skipsTypes = [own, other].some(({ options }) => options.unknownTypes === 'skip');
  const divided = topics.find((topic) => skipsTypes && own.decoderOf?.(topic) !== other.decoderOf?.(topic));
  if (divided === undefined) return null;
  return new ConfigError(
    `${already(divided)} with another definition, so unknownTypes: 'skip' would drop the other's event types in some partitions. Give this consumer its own groupId, or pass both one definition with all types.`,
    ['groupId'],
  );
}

/** Returns the application's own handler, also if a test bed has wrapped it. */
export function handlerOf({ options: { handle, handleBatch } }: Pick<Neighbour, 'options'>): unknown {
  const handler = (handle ?? handleBatch)!;
  return Reflect.get(handler, handlerIdentity) ?? handler;
}

/** Returns the topics that the consumer names, without its retry topics, in which it handles only the retries of those topics. */
export function namedTopicsOf({ topics, delays }: ResolvedOptions): string[] {
  return topics.filter((name) => !delays.some(({ topic }) => topic === name));
}

/** Names the topics that both consumers certainly read. Two different patterns may have none in common. */
function commonTopics(one: ResolvedOptions, other: ResolvedOptions): string[] {
  const readBy =
    (options: ResolvedOptions) =>
    (topic: string): boolean =>
      namedTopicsOf(options).includes(topic) ||
      (topic !== options.onFailure.deadLetterTopic && matchesAny(options.patterns, topic));
  const patterns = one.patterns.map(String).filter((pattern) => other.patterns.map(String).includes(pattern));
  return [...namedTopicsOf(one).filter(readBy(other)), ...namedTopicsOf(other).filter(readBy(one)), ...patterns];
}

async function areOneClient(own: Neighbour, other: Neighbour): Promise<boolean> {
  if (own.options.transport.clientId !== other.options.transport.clientId) return false;
  const [one, another] = await Promise.all([own, other].map(clusterIdOf));
  return one !== null && one === another;
}

/** Asks the cluster, because a transport that has only connected may not know the ID, and one that was closed no longer reads anything. */
async function clusterIdOf({ options: { transport, runtime } }: Neighbour): Promise<string | null> {
  const asking = transport.metadata([], { allowAutoTopicCreation: false }).catch(() => null);
  return (await within(clusterIdMaxMs, asking, runtime)) ? ((await asking)?.clusterId ?? null) : null;
}
