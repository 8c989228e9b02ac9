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
    const values = await Promise.all(partitions.map((each) => this.#send('get', this.#nameOf(owner, each))));
    return values.filter((value) => value !== null).map((value) => JSON.parse(String(value)) as GroupPosition);
  }

  async write(owner: PositionOwner, positions: readonly GroupPosition[]): Promise<void> {
    await Promise.all(positions.map((each) => this.#send('set', this.#nameOf(owner, each), JSON.stringify(each))));
  }

  /** Neither a topic's name nor a namespace contains NUL. */
  #nameOf({ namespace, groupId }: PositionOwner, { topic, partition }: Partition): string {
    return `${this.#head}position:${partition}:${topic}\0${namespace}\0${groupId}`;
  }

  #send(...command: [string, ...RedisArgument[]]): Promise<unknown> {
    return this.#client.callBuffer(...command).catch((error: unknown) => Promise.reject(withoutCommand(error)));
  }
}
