import type { GroupPosition, PositionOwner, PositionStore } from '../model/positions.ts';
import { leaseHead, type RedisArgument, type RedisClient } from './client.ts';
import { withoutCommand } from './client-errors.ts';

type Partition = Pick<GroupPosition, 'topic' | 'partition'>;

/** Keeps each position as JSON in a string key of its own, which works in a Cluster and needs only GET and SET. */
export class RedisPositions implements PositionStore {
  readonly #client: RedisClient;
  readonly #head: string;

  /** `prefix` must include ioredis's `keyPrefix`, and `client` must not add that again. */
  constructor(client: RedisClient, prefix: string) {
    this.#client = client;
    this.#head = leaseHead(prefix);
  }

  async read(owner: PositionOwner, partitions: readonly Partition[]): Promise<readonly GroupPosition[]> {
    const found = await Promise.all(partitions.map((each) => this.#get<GroupPosition>(this.#nameOf(owner, each))));
    return found.filter((position) => position !== null);
  }

  async write(owner: PositionOwner, positions: readonly GroupPosition[]): Promise<void> {
    const topicIds = new Set(positions.map(({ topicId }) => topicId));
    await Promise.all([
      ...positions.map((each) => this.#send('set', this.#nameOf(owner, each), JSON.stringify(each))),
      ...Array.from(topicIds, (id) => this.#send('set', this.#readerName(id), JSON.stringify(owner), 'NX')),
    ]);
  }

  firstReader(topicId: string): Promise<PositionOwner | null> {
    return this.#get(this.#readerName(topicId));
  }

  /** Neither a topic's name nor a namespace contains NUL. */
  #nameOf({ namespace, groupId }: PositionOwner, { topic, partition }: Partition): string {
    return `${this.#head}position:${partition}:${topic}\0${namespace}\0${groupId}`;
  }

  #readerName(topicId: string): string {
    return `${this.#head}reader:${topicId}`;
  }

  async #get<T>(name: string): Promise<T | null> {
    return JSON.parse(String(await this.#send('get', name))) as T | null;
  }

  #send(...command: [string, ...RedisArgument[]]): Promise<unknown> {
    return this.#client.callBuffer(...command).catch((error: unknown) => Promise.reject(withoutCommand(error)));
  }
}
