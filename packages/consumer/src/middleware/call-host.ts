import type { ClusterView } from '../cluster/cluster-view.ts';
import type { ReadPosition } from '../model/deduplicator.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { ResolvedOptions } from '../options.ts';
import { withOrigin } from './dedup-calls.ts';
import { type Delivery, markAsOutage } from './delivery.ts';

/** A handler with this property gets a {@link CallHost} as its third argument. Only the client sets it: this is not public. */
const takesCallHost = Symbol.for('@sendonce/consumer/takesCallHost');

export function wantsCallHost(handle: object | undefined): boolean {
  return handle !== undefined && takesCallHost in handle;
}

/** What the client's `call` needs of the consumer, for one attempt of one message. The client's `calls/host.ts` describes the members. */
export class CallHost {
  readonly #delivery: Delivery;
  readonly #options: ResolvedOptions;
  readonly #cluster: ClusterView;

  constructor(delivery: Delivery, options: ResolvedOptions, cluster: ClusterView) {
    this.#delivery = delivery;
    this.#options = options;
    this.#cluster = cluster;
  }

  get abandoned(): AbortSignal {
    return this.#delivery.partition.abandoned;
  }

  get message(): ConsumerMessage {
    return this.#delivery.messages[0]!;
  }

  get position(): ReadPosition {
    const { topic, partition, topicId } = this.#delivery.partition;
    return withOrigin(
      { topic, partition, topicId, originalTopic: undefined, reader: undefined },
      this.#options,
      this.#cluster,
    );
  }

  get running(): Set<{ readonly description: string }> {
    return this.#delivery.partition.handling.externalCalls;
  }

  markAsOutage(error: object): void {
    markAsOutage(error);
  }
}
