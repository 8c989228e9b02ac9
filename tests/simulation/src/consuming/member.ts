import {
  type Consumer,
  type ConsumerEvent,
  type ConsumerHealth,
  type ConsumerMessage,
  type ConsumerOptions,
  createConsumer,
  type TopicPartition,
} from '@sendonce/consumer';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { createProducer, type Transaction, type TransactionalProducer } from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import type { Violation } from '../evidence.ts';
import { Rng } from '../rng.ts';
import { SimulatedProcess } from '../simulated-process.ts';
import type { DatabaseClient } from './database.ts';
import type { PartitionLedger } from './partition-ledger.ts';
import type { RunningMember } from './running-member.ts';
import { watchCommits } from './watch-commits.ts';
import { type ConsumingWorld, groupId, quiet, resultsTopic } from './world.ts';

/** How a member is deployed. */
export interface Deployment {
  readonly topics: readonly string[];
  /** Stays the same over restarts. */
  readonly instance: string;
  readonly isStatic: boolean;
  /** An earlier process had the same instance. */
  readonly isSuccessor?: boolean;
}

/** What the plan's `effects` add to a handler's context. */
interface EffectContext {
  readonly client?: DatabaseClient;
  readonly tx?: Transaction;
}
type Options = ConsumerOptions<EffectContext, EffectContext, Transaction>;

const handlerFailure = new Error('by chance');
const lastingFailure = new Error('for a while');

/** A process with one consumer in it. */
export class Member implements RunningMember {
  readonly name: string;
  readonly deployment: Deployment;
  readonly assignedAtMs = new Map<PartitionLedger, number>();
  readonly running: PartitionLedger[] = [];
  readonly paused = new Set<PartitionLedger>();
  readonly started = new Set<PartitionLedger>();
  readonly recoveredAtMs = new Map<string, number>();
  awakeSinceMs = 0;
  /** Another process has taken its instance ID, so it has to be restarted. */
  isFenced = false;
  /** Messages whose latest attempt failed, by value. */
  readonly #failing = new Map<string, PartitionLedger>();
  readonly #process: SimulatedProcess;
  readonly #world: ConsumingWorld;
  readonly #transports: ProtocolTransport[] = [];
  readonly #rng: Rng;
  /** For how the application subscribes and pauses. */
  readonly #controlRng: Rng;
  #isPaused = false;
  #wasFrozen = false;
  /** `null` until it has started. */
  #consumer: Consumer | null = null;
  #producer: TransactionalProducer | undefined;

  constructor(world: ConsumingWorld, name: string, deployment: Deployment) {
    this.name = name;
    this.deployment = deployment;
    this.#world = world;
    const runtime = world.runtime.fork(name);
    this.#process = new SimulatedProcess(runtime);
    this.#rng = new Rng(() => runtime.random());
    const control = world.runtime.fork(`control of ${name}`);
    this.#controlRng = new Rng(() => control.random());
  }

  /** Rejects when no broker can be reached. */
  async start(): Promise<void> {
    const { plan, trace, ledger, database } = this.#world;
    const { topics, instance, isStatic } = this.deployment;
    const { runtime, signal } = this.#process;
    const handling: Pick<Options, 'handle' | 'handleBatch' | 'concurrency'> =
      plan.style === 'in batches'
        ? { handleBatch: (messages, context) => this.#handle(messages, context) }
        : {
            handle: (message, context) => this.#handle([message], context),
            concurrency: plan.style === 'by key' ? 3 : 1,
          };
    if (plan.effects === 'transactions') {
      this.#producer = await createProducer(
        { transport: this.#connect(), runtime, transactionalId: instance, logger: quiet },
        { signal },
      );
    }
    const store = plan.effects === 'database' ? database.connect(this.#process) : undefined;
    // With `latest`, a match that is new to the group is read from its beginning, which the ledger does not model.
    const isByPattern = plan.mode === 'operations' && plan.from === 'earliest' && this.#controlRng.chance(0.3);
    if (isByPattern) this.#world.coverage.add('operation: subscribed by pattern');
    const options: Options = {
      ...handling,
      transport: this.#connect(),
      groupId,
      topics: isByPattern ? new RegExp(`^(${topics.join('|')})$`, 'g') : topics,
      from: plan.from,
      groupInstanceId: isStatic ? instance : undefined,
      groupProtocol: plan.groupProtocol,
      transactions: this.#producer,
      dedup: store && createDeduplicator({ store, namespace: groupId, commitOffsets: true, logger: quiet }),
      messagesPerTransaction: plan.messagesPerTransaction,
      runtime,
      sessionTimeoutMs: plan.sessionTimeoutMs,
      heartbeatIntervalMs: plan.heartbeatIntervalMs,
      drainTimeoutMs: plan.drainTimeoutMs,
      commitIntervalMs: plan.commitIntervalMs,
      fetchAheadBytes: plan.fetchAheadBytes,
      maxDecompressedBytes: plan.maxDecompressedBytes,
      maxConcurrentHandlers: Number.isFinite(plan.maxConcurrentHandlers) ? plan.maxConcurrentHandlers : undefined,
      metadataMaxAgeMs: plan.mode === 'slow' ? undefined : 5_000,
      onFailure: ({ message, attempt, error }) => {
        this.#failing.set(String(message.value), ledger.partition(message));
        if (error === lastingFailure) return { outcome: 'retry', afterMs: 3_000 };
        if (error !== handlerFailure)
          ledger.report("only a handler's own failure reaches the failure policy", `${this.name}: ${String(error)}`);
        if (attempt < 4) return { outcome: 'retry', afterMs: this.#rng.scale(1, 200) };
        ledger.skips(message);
        this.#failing.delete(String(message.value));
        return { outcome: 'skipped' };
      },
      hooks: { onEvent: (event) => this.#onEvent(event) },
      logger: {
        ...quiet,
        warn: (line: string) => {
          if (line.includes('Cannot leave the group')) this.#world.leaveFailedAtMs.push(runtime.monotonicMs());
          if (line.includes('internal error'))
            ledger.report('the consumer has no internal error', `${this.name}: ${line}`);
        },
      },
    };
    this.#consumer = await createConsumer(options);
    this.awakeSinceMs = runtime.monotonicMs();
    this.#world.members.add(this);
    if (!isStatic) this.#world.turnover.hasNewcomer = true;
    trace.note(this.name, () => `has started: ${JSON.stringify(this.deployment)}`);
    // A pause that leaves a gap between concurrent messages excuses repeats.
    if (plan.mode === 'operations' && plan.style !== 'by key' && this.#controlRng.chance(0.3))
      this.#pauseOnce(this.#consumer);
  }

  health(): ConsumerHealth {
    return this.#consumer!.health();
  }

  isAssigned(partition: PartitionLedger): boolean {
    return this.#consumer!.assignment.some((each) => this.#world.ledger.partition(each) === partition);
  }

  isFailing(partition: PartitionLedger): boolean {
    return [...this.#failing.values()].includes(partition);
  }

  pause(at: TopicPartition): () => void {
    const partition = this.#world.ledger.partition(at);
    const ifAssigned = (action: 'pause' | 'resume'): void => {
      if (this.isAssigned(partition)) this.#consumer![action]([at]);
    };
    this.paused.add(partition);
    ifAssigned('pause');
    return () => {
      this.paused.delete(partition);
      ifAssigned('resume');
    };
  }

  async close(): Promise<void> {
    const beganMs = this.#world.runtime.monotonicMs();
    await this.#consumer?.close();
    this.#leave();
    const tookMs = this.#world.runtime.monotonicMs() - beganMs;
    this.#world.trace.note(this.name, () => `closed in ${Math.round(tookMs)} ms`);
    if (tookMs > this.#world.plan.drainTimeoutMs + 1 && !this.#wasFrozen)
      this.#world.ledger.report('close ends in time', `${this.name} took ${tookMs} ms`);
    await this.#producer?.close();
  }

  /** The process dies, and its connections with it. */
  kill(): void {
    this.#process.kill();
    this.#leave();
    for (const transport of this.#transports) void transport.close();
    this.#world.trace.note(this.name, () => 'is killed');
  }

  freeze(durationMs: number): void {
    this.#world.trace.note(this.name, () => `freezes for ${durationMs} ms`);
    this.#wasFrozen = true;
    this.#process.freeze(durationMs);
    this.awakeSinceMs = this.#world.runtime.monotonicMs() + durationMs;
  }

  #leave(): void {
    this.#world.members.delete(this);
    this.#world.turnover.hasNewcomer = false;
    this.#release([...this.assignedAtMs.keys()]);
  }

  #release(partitions: readonly PartitionLedger[]): void {
    for (const partition of partitions) {
      this.assignedAtMs.delete(partition);
      this.started.delete(partition);
      partition.releasedAtMs = this.#world.runtime.monotonicMs();
    }
  }

  #pauseOnce(consumer: Consumer): void {
    const { runtime } = this.#process;
    const setPaused = (isPaused: boolean): void => {
      this.#isPaused = isPaused;
      this.#world.trace.note(this.name, () => (isPaused ? 'pauses' : 'resumes'));
      if (isPaused) consumer.pause();
      else consumer.resume();
    };
    this.#world.coverage.add('operation: consumer paused');
    runtime.schedule(this.#controlRng.int(0, 3_000), () => {
      setPaused(true);
      runtime.schedule(this.#controlRng.scale(100, 10_000), () => setPaused(false));
    });
  }

  #connect(): ProtocolTransport {
    const { network, slowNetwork, cluster, ledger } = this.#world;
    const report = ({ property, message }: Violation) => ledger.report(property, `${this.name}: ${message}`);
    const transport =
      slowNetwork?.transport(this.#process) ??
      network?.transport(this.#process, { requestTimeoutMs: 5_000 }, report) ??
      cluster.transport({ connectTimeoutMs: 2_000, requestTimeoutMs: 5_000 });
    this.#transports.push(transport);
    return watchCommits(this.#process.wrapProtocol(transport), ledger, this.name);
  }

  /** All of the messages or none, as a transaction does it. */
  async #handle(messages: readonly ConsumerMessage[], { client, tx }: EffectContext): Promise<void> {
    const { ledger, plan, trace } = this.#world;
    const first = messages[0]!;
    if (!this.deployment.topics.includes(first.topic))
      ledger.report('a member handles only topics it subscribes to', `${this.name} got ${first.topic}`);
    // Otherwise a message starts with its transaction, which may precede the pause.
    if (this.#isPaused && plan.effects === 'none')
      ledger.report('a paused member starts no message', `${this.name} got ${first.topic}-${first.partition}`);
    ledger.begins(this.name, first);
    const { runtime } = this.#process;
    const partition = ledger.partition(first);
    const durationMs = Math.max(this.#rng.int(0, plan.handlingMaxMs), partition.hangsUntilMs - runtime.monotonicMs());
    this.running.push(partition);
    this.started.add(partition);
    if (durationMs > 0) await new Promise<void>((resolve) => runtime.schedule(durationMs, resolve));
    this.running.splice(this.running.indexOf(partition), 1);
    if (runtime.monotonicMs() < partition.failsUntilMs) throw lastingFailure;
    if (this.#rng.chance(plan.failing)) throw handlerFailure;
    for (const message of messages) {
      if (message !== first) ledger.begins(this.name, message);
      client?.insert(String(message.value));
      void tx?.send({ topic: resultsTopic, value: message.value });
      ledger.ends(message);
      this.#failing.delete(String(message.value));
    }
    trace.note(this.name, () => {
      const handled = messages.map(({ offset, value }) => `${offset} (record ${String(value).trim()})`);
      return `handled ${first.topic}-${first.partition}:${handled.join(', ')}`;
    });
  }

  #onEvent(event: ConsumerEvent): void {
    const { coverage, trace, ledger, database } = this.#world;
    const { type, ...details } = event;
    coverage.add(`event: ${type}`);
    trace.note(this.name, () => `${type} ${JSON.stringify(details, showBigInt)}`);
    if (event.type === 'trouble-ended') this.recoveredAtMs.set(event.source, this.#world.runtime.monotonicMs());
    if (event.type === 'trouble' && event.reason.includes('FENCED_INSTANCE_ID')) this.isFenced = true;
    if (this.#world.plan.mode === 'slow' && isFailure(event))
      ledger.report('slowness is not reported as a failure', `${this.name}: ${JSON.stringify(event, showBigInt)}`);
    if ('partitions' in event) {
      const partitions = event.partitions.map((each) => ledger.partition(each));
      if (event.type !== 'partitions-assigned') this.#release(partitions);
      else for (const partition of partitions) this.assignedAtMs.set(partition, this.#world.runtime.monotonicMs());
    }
    if (
      (event.type === 'store-behind' && !database.hasLostOffsetOf(event)) ||
      (event.type === 'topic-recreated' && !ledger.partition({ topic: event.topic, partition: 0 }).wasDeleted) ||
      (event.type === 'log-truncated' && !ledger.partition(event).wasTruncated)
    )
      ledger.report(
        'no loss is reported that did not happen',
        `${this.name}: ${type} of ${ledger.partition(event).name}`,
      );
  }
}

/** A standstill, a commit that waits for a rebalance, and late metadata are no failures: their reports say what the consumer waits for. */
function isFailure(event: ConsumerEvent): boolean {
  if (event.type !== 'trouble') return event.type === 'partitions-lost' || event.type === 'frozen';
  const { code } = event.error as { readonly code?: string };
  if (event.source === 'the cluster') return code !== 'REQUEST_TIMEOUT';
  return code !== 'STANDSTILL' && code !== 'NO_ASSIGNMENT' && !event.reason.includes('REBALANCE_IN_PROGRESS');
}

function showBigInt(_: string, value: unknown): unknown {
  if (value instanceof Error) return value.message;
  return typeof value === 'bigint' ? String(value) : value;
}
