import { CommittedLog } from './committed-log.ts';
import type { FormerLife, PartitionEvidence } from './evidence.ts';
import type { TopicPlan } from './plan.ts';
import type { Stage } from './stage.ts';

/** What may be different when a topic is recreated. */
export type TopicShape = Pick<TopicPlan, 'partitions' | 'maxMessageBytes'>;

interface TopicLife {
  readonly plan: TopicPlan;
  /** Counts how often the topic was created. */
  life: number;
  createdAtMs: number;
  /** The ids of the incarnations after the first, in order. */
  readonly laterIds: string[];
  /** By partition. Empty while the topic does not exist. */
  logs: CommittedLog[];
}

/** The topics of a run: which exist now, what their logs hold, and what the logs held of those that were deleted. */
export class TopicLives {
  readonly #stage: Stage;
  readonly #topics: ReadonlyMap<string, TopicLife>;
  readonly #former: FormerLife[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#topics = new Map(
      stage.plan.cluster.topics.map((plan) => [plan.name, { plan, life: 1, createdAtMs: 0, laterIds: [], logs: [] }]),
    );
    for (const topic of this.#topics.values()) this.#follow(topic, topic.plan.partitions);
    stage.cluster.onEvent((event) => {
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
  livesOf(name: string): number {
    return this.#topic(name).life;
  }

  /** Which of the topic's incarnations has the id: the first is there before anyone listens. */
  lifeWithId(name: string, topicId: string): number {
    return this.#topic(name).laterIds.indexOf(topicId) + 2;
  }

  /** What its logs hold at this moment is kept for the checker. */
  delete(name: string): void {
    const topic = this.#topic(name);
    for (const [partition, log] of topic.logs.entries()) {
      const { life, createdAtMs } = topic;
      const deletedAtMs = this.#stage.runtime.monotonicMs();
      this.#former.push({ topic: name, partition, life, createdAtMs, deletedAtMs, batches: log.committedBatches() });
    }
    topic.logs = [];
    this.#stage.cluster.deleteTopic(name);
  }

  create(name: string, shape: TopicShape): void {
    const topic = this.#topic(name);
    const { name: _, ...options } = topic.plan;
    this.#stage.cluster.createTopic(name, { ...options, ...shape });
    topic.life++;
    topic.createdAtMs = this.#stage.runtime.monotonicMs();
    this.#follow(topic, shape.partitions);
  }

  grow(name: string, partitions: number): void {
    this.#stage.cluster.addPartitions(name, partitions);
    this.#follow(this.#topic(name), partitions);
  }

  evidence(): { readonly partitions: PartitionEvidence[]; readonly formerLives: readonly FormerLife[] } {
    return { partitions: this.logs.map((log) => log.evidence()), formerLives: this.#former };
  }

  #follow({ plan: { name }, life, createdAtMs, logs }: TopicLife, partitions: number): void {
    for (let partition = logs.length; partition < partitions; partition++) {
      logs.push(new CommittedLog(this.#stage, { topic: name, partition, life, createdAtMs }));
    }
  }

  #topic(name: string): TopicLife {
    return this.#topics.get(name)!;
  }
}
