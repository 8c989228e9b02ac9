import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { createProducer } from '@sendonce/producer-core';
import { type KafkaBehindProxy, seededRandom } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { memberCommand } from '../../../bench/consume/member-command.ts';
import { chaosPartitions, createChaosTopic, rates } from '../run.ts';
import { awaitedLater, injectBrokerFaults } from '../service-faults.ts';
import { type ConsumingFigures, consumingFigures, type HandledMessage, type StoredMessage } from './figures.ts';

export interface ConsumingChaosOptions {
  readonly client: string;
  readonly seed: number;
  readonly minutes: number;
  /** Messages a second. */
  readonly rate: number;
}

export interface ConsumingChaosReport extends ConsumingFigures {
  /** Members whose process ended by itself. */
  readonly ended: number;
  /** From the end of the last fault until every message was handled, or until we stopped waiting. */
  readonly recoveryMs: number;
  readonly faults: Readonly<Record<string, number>>;
}

const members = 2;
const tickMs = 20;
const longestStartMs = 180_000;
const longestRecoveryMs = 60_000;
const maxDelayMs = 1_000;

/** Members of one group, each in a process of its own, and what they got. */
class Group implements AsyncDisposable {
  readonly handled: HandledMessage[] = [];
  readonly seen = new Set<string>();
  readonly #processes: ChildProcess[] = [];

  get ended(): number {
    return this.#processes.filter(({ exitCode, signalCode }) => exitCode !== null || signalCode !== null).length;
  }

  join(command: string, args: readonly string[]): void {
    const member = spawn(command, args, { stdio: ['ignore', 'pipe', 'ignore'] });
    createInterface({ input: member.stdout }).on('line', (value) => {
      this.handled.push({ value, atMs: performance.now() });
      this.seen.add(value);
    });
    this.#processes.push(member);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const member of this.#processes) {
      if (member.exitCode !== null || member.signalCode !== null) continue;
      const ended = once(member, 'exit');
      member.kill('SIGKILL');
      await ended;
    }
  }
}

/**
 * One run: a topic and a group of its own, faults, recovery, count. The members reach the brokers through the proxy, and the sender goes round it.
 * The chaos run begins when every partition has delivered a message.
 */
export async function runConsumingChaos(
  cluster: KafkaBehindProxy,
  { client, seed, minutes, rate }: ConsumingChaosOptions,
): Promise<ConsumingChaosReport> {
  const { kafka, proxy, bootstrap } = cluster;
  const topic = `chaos-consume-${client.replaceAll(/\W+/g, '-')}-${seed}-${Date.now()}`;
  await createChaosTopic(cluster, topic);
  await using producer = await createProducer({ transport: createKafkaTransport({ brokers: kafka.bootstrap }) });
  const stored: StoredMessage[] = [];
  let sent = 0;
  const send = (): Promise<void> => {
    const partition = sent % chaosPartitions;
    const value = `${partition}:${Math.floor(sent++ / chaosPartitions)}`;
    return producer.send({ topic, partition, value }).then(() => {
      stored.push({ partition, value, storedAtMs: performance.now() });
    });
  };
  await Promise.all(Array.from({ length: chaosPartitions }, send));

  await using group = new Group();
  const { command, args } = await memberCommand(client, { bootstrap, topic, groupId: topic });
  for (let member = 0; member < members; member++) group.join(command, args);
  await until(() => group.seen.size === sent, longestStartMs);
  if (group.seen.size < sent) throw new Error(`${client} did not get the first messages.`);
  // They are no part of the chaos run.
  stored.length = 0;

  const faultsBefore = new Map<string, number>(proxy.faults.counts);
  const over = new AbortController();
  proxy.faults.injectRandom(rates, { seed, maxDelayMs });
  const injecting = awaitedLater(injectBrokerFaults(cluster, seededRandom(seed ^ 0x5eed), over.signal, () => {}));
  const startedMs = performance.now();
  const sending: Promise<void>[] = [];
  while (performance.now() - startedMs < minutes * 60_000) {
    while (sending.length < ((performance.now() - startedMs) / 1_000) * rate) sending.push(awaitedLater(send()));
    await sleep(tickMs);
  }
  over.abort();
  const brokerFaults = await injecting;
  proxy.faults.clear();
  const faultsEndedMs = performance.now();
  await Promise.all(sending);
  await until(() => stored.every(({ value }) => group.seen.has(value)), longestRecoveryMs);
  const endMs = performance.now();
  const onTheWay = [...proxy.faults.counts].map(
    ([kind, count]) => [kind, count - (faultsBefore.get(kind) ?? 0)] as const,
  );
  return {
    ...consumingFigures(stored, group.handled, endMs),
    ended: group.ended,
    recoveryMs: Math.round(endMs - faultsEndedMs),
    faults: Object.fromEntries([...brokerFaults, ...onTheWay]),
  };
}

async function until(isSo: () => boolean, longestMs: number): Promise<void> {
  const deadlineMs = performance.now() + longestMs;
  while (!isSo() && performance.now() < deadlineMs) await sleep(tickMs);
}
