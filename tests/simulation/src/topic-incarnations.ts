import { CommittedLog } from './committed-log.ts';
import type { Environment } from './environment.ts';
import type { FormerIncarnation, PartitionEvidence } from './evidence.ts';
import type { TopicPlan } from './plan.ts';

/** What may be different when a topic is recreated. */
export type TopicShape = Pick<TopicPlan, 'partitions' | 'maxMessageBytes'>;

interface TopicIncarnation {
  readonly plan: TopicPlan;
  /** Counts how often the topic was created. */
  incarnation: number;
  createdAtMs: number;
  /** The ids of the incarnations after the first, in order. */
  readonly laterIds: string[];
  /** By partition. Empty while the topic does not exist. */
  logs: CommittedLog[];
}

/** The topics of a run: which exist now, what their logs hold, and what the logs held of those that were deleted. */
export class TopicIncarnations {
  readonly #environment: Environment;
  readonly #topics: ReadonlyMap<string, TopicIncarnation>;
  readonly #former: FormerIncarnation[] = [];

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#topics = new Map(
      environment.plan.cluster.topics.map((plan) => [
        plan.name,
        { plan, incarnation: 1, createdAtMs: 0, laterIds: [], logs: [] },
      ]),
    );
    for (const topic of this.#topics.values()) this.#follow(topic, topic.plan.partitions);
    environment.cluster.onEvent((event) => {
      if (event.type === 'topic-created') this.#topic(event.topic).laterIds.push(event.topicId);
    });
  }

  /** Those that exist. */
  get names(): string[] {
    return [...this.#topics.values()].flatMap(({ plan, logs }) => (logs.length > 0 ? [plan.name] : []));
  }

  /** Every partition there is. */
  get logs(): CommittedLog[] {
    return [...this.#topics.values()].flatMap(({ logs }) => logs);
  }

  /** How many partitions the topic has; 0 while it does not exist. */
  partitionsOf(name: string): number {
    return this.#topic(name).logs.length;
  }

  shapeOf(name: string): TopicShape {
    return { partitions: this.partitionsOf(name), maxMessageBytes: this.#topic(name).plan.maxMessageBytes };
  }

  /** How often the topic was created. */
  incarnationsOf(name: string): number {
    return this.#topic(name).incarnation;
  }

  /** Which of the topic's incarnations has the id: the first is there before anyone listens. */
  incarnationWithId(name: string, topicId: string): number {
    return this.#topic(name).laterIds.indexOf(topicId) + 2;
  }

  /** What its logs hold at this moment is kept for the checker. */
  delete(name: string): void {
    const topic = this.#topic(name);
    for (const [partition, log] of topic.logs.entries()) {
      const { incarnation, createdAtMs } = topic;
      const deletedAtMs = this.#environment.runtime.monotonicMs();
      this.#former.push({
        topic: name,
        partition,
        incarnation,
        createdAtMs,
        deletedAtMs,
        batches: log.committedBatches(),
      });
    }
    topic.logs = [];
    this.#environment.cluster.deleteTopic(name);
  }

  create(name: string, shape: TopicShape): void {
    const topic = this.#topic(name);
    const { name: _, ...options } = topic.plan;
    this.#environment.cluster.createTopic(name, { ...options, ...shape });
    topic.incarnation++;
    topic.createdAtMs = this.#environment.runtime.monotonicMs();
    this.#follow(topic, shape.partitions);
  }

  grow(name: string, partitions: number): void {
    this.#environment.cluster.addPartitions(name, partitions);
    this.#follow(this.#topic(name), partitions);
  }

  evidence(): { readonly partitions: PartitionEvidence[]; readonly formerIncarnations: readonly FormerIncarnation[] } {
    return { partitions: this.logs.map((log) => log.evidence()), formerIncarnations: this.#former };
  }

  #follow({ plan: { name }, incarnation, createdAtMs, logs }: TopicIncarnation, partitions: number): void {
    for (let partition = logs.length; partition < partitions; partition++) {
      logs.push(new CommittedLog(this.#environment, { topic: name, partition, incarnation, createdAtMs }));
    }
  }

  #topic(name: string): TopicIncarnation {
    return this.#topics.get(name)!;
  }
}
