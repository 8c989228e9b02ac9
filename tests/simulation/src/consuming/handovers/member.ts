import { type Consumer, type ConsumerEvent, type ConsumerMessage, createConsumer } from '@sendonce/consumer';
import { createDeduplicator, type TransactionStore } from '@sendonce/consumer-dedup';
import { joinGroup } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import type { Rng } from '../../rng.ts';
import { SimulatedProcess } from '../../simulated-process.ts';
import { showValue } from '../../trace.ts';
import type { DatabaseClient } from '../database.ts';
import { groupId, pauseFor, quiet } from '../world.ts';
import { Controller } from './controller.ts';
import { transactionLeadMs } from './ledger.ts';
import type { Step } from './plan.ts';
import { watchSteps } from './watch-steps.ts';
import { type HandoverWorld, rngOf, topic } from './world.ts';

interface Claim {
  readonly client?: DatabaseClient;
}
type Context = Claim & { readonly signal: AbortSignal };

/** The lookups of a partition's start offset follow its assignment within this time. */
const startLookupMs = 100;
const plannedFailure = new Error('as planned');

/** A process with one consumer. Its handlers ignore their signal, so a drain has to wait for them. */
export class HandoverMember {
  readonly #world: HandoverWorld;
  readonly #name: string;
  readonly #rng: Rng;
  readonly #process: SimulatedProcess;
  /** The partitions between their `partitions-assigned` and `partitions-revoked` events. */
  readonly #owned = new Set<number>();
  /** The owned partitions in which a handler has started. */
  readonly #started = new Set<number>();
  /** The running handlers that started during a drain. */
  readonly #lateRuns = new Set<{ readonly partition: number; readonly sinceMs: number }>();
  #consumer: Consumer | null = null;
  #controller: Controller | null = null;

  constructor(world: HandoverWorld, name: string) {
    this.#world = world;
    this.#name = name;
    this.#rng = rngOf(world, `handlers of ${name}`);
    this.#process = new SimulatedProcess(world.runtime.fork(name));
  }

  async start(): Promise<this> {
    const { plan, cluster, coverage } = this.#world;
    const isEager = this.#rng.chance(plan.eagerShare);
    if (isEager) coverage.add('eager members');
    this.#note(() => (isEager ? 'starts as an eager member' : 'starts'));
    const transport = this.#process.wrapProtocol(cluster.transport());
    this.#consumer = await createConsumer<Claim, Claim>({
      ...(plan.delivery === 'in batches'
        ? { handleBatch: (messages, context) => this.#handle(messages, context), maxBatchMessages: 3 }
        : { handle: (message, context) => this.#handle([message], context), concurrency: plan.concurrency }),
      transport: watchSteps(isEager ? eagerOnly(transport) : transport, (step) => this.#reaches(step)),
      runtime: this.#process.runtime,
      groupId,
      topics: [topic],
      groupProtocol: plan.groupProtocol,
      holdKeys: plan.delivery === 'holdKeys',
      messagesPerTransaction: plan.delivery === 'shared transactions' ? 3 : 1,
      maxConcurrentHandlers: plan.maxConcurrentHandlers,
      dedup: plan.storesOffsets
        ? createDeduplicator({ store: this.#store(), namespace: groupId, commitOffsets: true, logger: quiet })
        : undefined,
      heartbeatIntervalMs: plan.heartbeatIntervalMs,
      drainTimeoutMs: plan.drainTimeoutMs,
      commitIntervalMs: plan.commitIntervalMs,
      onFailure: ({ error }) => {
        if (error !== plannedFailure) this.#report("only a handler's own failure reaches the failure policy", error);
        return { outcome: 'retry', afterMs: plan.handlerMaxMs };
      },
      hooks: { onEvent: (event) => this.#onEvent(event) },
      logger: { ...quiet, warn: (line: string) => this.#onWarning(line) },
    });
    this.#controller = new Controller(this.#world, this.#name, this.#consumer);
    return this;
  }

  async close(): Promise<void> {
    this.#reaches('close due');
    this.#note(() => 'closes');
    await this.#consumer!.close();
    this.#note(() => 'has closed');
  }

  #store(): TransactionStore<DatabaseClient> {
    const store = this.#world.database.connect(this.#process);
    return {
      ...store,
      offsets: (...query) => {
        queueMicrotask(() => this.#reaches('stored offsets requested'));
        return store.offsets(...query);
      },
    };
  }

  #reaches(step: Step): void {
    const nowMs = this.#world.runtime.monotonicMs();
    if (step === 'join sent' || step === 'partitions-assigned' || step === 'partitions-revoked')
      this.#world.rebalancedAtMs = nowMs;
    // Commits and offset lookups also happen outside rebalances.
    if (step === 'last commit sent' && this.#consumer?.assignment.length === this.#owned.size) return;
    if (step.endsWith('offsets requested') && nowMs - this.#world.rebalancedAtMs > startLookupMs) return;
    this.#note(() => step);
    this.#controller?.reaches(step);
  }

  async #handle(messages: readonly ConsumerMessage[], { client, signal }: Context): Promise<void> {
    const { plan, ledgers, phase, runtime } = this.#world;
    const { partition } = messages[0]!;
    const ledger = ledgers[partition]!;
    const offsets = messages.map(({ offset }) => Number(offset));
    this.#note(() => `starts ${partition}:${offsets} (${messages.map(({ key }) => key)})`);
    this.#checkMayStart(partition);
    const ends = ledger.begins(this.#name, offsets, client);
    if (!this.#started.has(partition)) {
      this.#started.add(partition);
      signal.addEventListener('abort', () => this.#reaches('drain begun'));
      this.#reaches('first handler started');
    }
    const run = { partition, sinceMs: runtime.monotonicMs() };
    if (signal.aborted) this.#lateRuns.add(run);
    await pauseFor(this.#world, phase === 'catching up' ? 1 : this.#rng.int(plan.handlerMinMs, plan.handlerMaxMs));
    this.#lateRuns.delete(run);
    const succeeds = ends();
    this.#note(() => `${succeeds ? 'finishes' : 'fails'} ${partition}:${offsets}`);
    if (signal.aborted) this.#reaches('handler drained');
    if (!succeeds) throw plannedFailure;
    for (const offset of offsets) client?.insert(ledger.effectOf(offset));
  }

  #checkMayStart(partition: number): void {
    const { plan, runtime } = this.#world;
    if (!this.#owned.has(partition)) this.#report('only a partition’s owner starts its events', partition);
    const sinceMs = this.#controller!.pausedSinceMs(partition);
    if (sinceMs !== null && (!plan.storesOffsets || runtime.monotonicMs() - sinceMs > transactionLeadMs))
      this.#report('a paused partition starts no event', partition);
  }

  #onEvent(event: ConsumerEvent): void {
    this.#note(() => showValue(event));
    if (event.type === 'partitions-lost' || event.type === 'store-behind')
      this.#report('no loss is reported that did not happen', event);
    if (event.type !== 'partitions-assigned' && event.type !== 'partitions-revoked') return;
    if (event.type === 'partitions-assigned' && this.#world.phase === 'quiet')
      this.#world.quietGenerations.add(event.generation);
    for (const { partition } of event.partitions) {
      if (event.type === 'partitions-assigned') this.#owned.add(partition);
      else {
        this.#owned.delete(partition);
        this.#started.delete(partition);
        this.#controller!.revoked(partition);
      }
    }
    this.#reaches(event.type);
  }

  #onWarning(line: string): void {
    this.#note(() => `warns: ${line}`);
    if (line.includes('Stopped waiting for running handlers')) this.#onDrainTimeout(line);
    if (line.includes('internal error')) this.#report('the consumer has no internal error', line);
  }

  /**
   * The manual allows one kind of timeout: a handler that started during the drain was slower than earlier ones. A timeout is therefore
   * excused only if the plan's fastest handler would have ended in time, which is never so if all take equally long.
   */
  #onDrainTimeout(line: string): void {
    const { plan, runtime, ledgers, coverage } = this.#world;
    const runs = [...this.#lateRuns];
    if (runs.length === 0 || runs.some(({ sinceMs }) => runtime.monotonicMs() - sinceMs < plan.handlerMinMs)) {
      this.#report('a drain ends in time', line);
      return;
    }
    coverage.add('excused: an unusually slow handler outlasted a drain');
    for (const { partition } of runs) ledgers[partition]!.abandons(this.#name);
  }

  #report(property: string, details: unknown): void {
    this.#world.report(property, `${this.#name}: ${showValue(details)}`);
  }

  #note(what: () => string): void {
    this.#world.trace.note(this.#name, what);
  }
}

/** Makes a member offer only KafkaJS's assignor, so that its whole group rebalances eagerly. */
function eagerOnly(transport: ProtocolTransport): ProtocolTransport {
  const request: ProtocolTransport['request'] = (brokerId, api, body, options) => {
    if (api.key !== joinGroup.key) return transport.request(brokerId, api, body, options);
    const offered = (body as unknown as { readonly protocols: readonly { readonly name: string }[] }).protocols;
    const protocols = offered.filter(({ name }) => name === 'RoundRobinAssigner');
    return transport.request(brokerId, api, { ...body, protocols }, options);
  };
  return { ...transport, request };
}
