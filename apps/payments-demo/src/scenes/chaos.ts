import { createProducer, type Producer } from '@sendonce/producer-core';
import type { ReportedRecord } from '@sendonce/simulation/audit';
import { type ConsumedRecord, createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { auditTable, chaosReport, type StoredInSession, violations } from '../chaos/chaos-report.ts';
import { sendPayments } from '../chaos/send-payments.ts';
import { paymentIdOf, topic } from './payments.ts';
import { applyOnce, readBack } from './read-back.ts';
import type { Scene, Stage } from './stage.ts';

const paymentCount = 4_000;
const partitions = 6;
const brokers = [1, 2, 3];
const paymentEveryMs = 10;
const outageEveryMs = 4_000;
const outageMs = 1_500;
/** Payments that the service had not noted as done when it went down, and so sends again. */
const resent = 25;

export const chaos: Scene = {
  title: 'Chaos run and audit',
  async play(stage) {
    stage.say(
      `${paymentCount.toLocaleString('en-US')} payments, ${partitions} partitions, three brokers. Requests and responses get lost, delayed, doubled; connections are reset; ` +
        `every four seconds a broker dies or freezes (seed ${stage.seed}). In the middle the service itself restarts, and sends its last ${resent} payments again.`,
    );
    const cluster = createMemoryCluster({
      runtime: stage.runtime,
      brokers: brokers.length,
      profile: 'kafka-4',
      topics: { [topic]: { partitions, replicationFactor: 3, minInsyncReplicas: 2 } },
      latencyMs: { minMs: 1, maxMs: 4 },
    });
    cluster.faults.rates({ loseRequest: 0.01, loseReply: 0.02, delayReply: 0.02, duplicate: 0.01, resetAfter: 0.01 });
    const outages = startOutages(stage, cluster);

    const half = paymentCount / 2;
    const sent = new Map<string, ReportedRecord[]>();
    sent.set('first run', await runService(stage, cluster, 'first run', 0, half));
    sent.set('after restart', await runService(stage, cluster, 'after restart', half - resent, paymentCount));
    outages.stop();
    cluster.faults.clear();

    stage.table({ title: 'What went wrong on the way', columns: ['what', 'times'], rows: faultCounts(cluster) });
    stage.event('reading everything back with a consumer');
    const records = await readBack(cluster);
    const report = chaosReport(sent, records.map(storedInSession));
    stage.table(auditTable(report));

    const recognised = cluster.eventCounts['batch-recognised'] ?? 0;
    stage.check('brokers recognised repeats', recognised > 0, 'there was no repeat, so nothing was tried');
    const acknowledged = [...report.sessions.values()].reduce((sum, audit) => sum + audit.acknowledged, 0);
    stage.checkEqual('every payment was acknowledged', acknowledged, paymentCount + resent);
    stage.checkEqual('every acknowledged payment is stored exactly once, in order', violations(report), []);

    stage.checkBadOutcome(
      `what is left: ${resent} payments are in the log twice, since the service sent them in two runs`,
      report.repeatedAcrossSessions,
      resent,
    );
    stage.say(
      'No broker can recognise what the restarted service sent again. But each payment has an idempotency key, ' +
        'so a ledger with @sendonce/consumer-dedup can.',
    );
    stage.event('the ledger reads the same log');
    const ledger = await applyOnce(stage, records);
    stage.checkEqual('the ledger applied every payment once', ledger.applied, paymentCount);
    stage.checkEqual('and recognised each that came again', ledger.recognised, resent);
  },
};

/** One run of the service: start, send payments `from` to `to`, stop in an orderly way. */
async function runService(
  stage: Stage,
  cluster: MemoryCluster,
  session: string,
  from: number,
  to: number,
): Promise<ReportedRecord[]> {
  const producer: Producer = await createProducer({
    transport: cluster.transport(),
    runtime: stage.runtime,
    clientId: 'payment-service',
    requestTimeoutMs: 1_000,
    hooks: stage.hooks.producer,
  });
  const payments = await sendPayments(
    { session, send: (record) => producer.send(record) },
    {
      topic,
      numbers: Array.from({ length: to - from }, (_, index) => from + index),
      afterEach: () => stage.wait(paymentEveryMs),
    },
  );
  await producer.close();
  return payments;
}

/** Kills or freezes a broker now and then, and brings it back; never two at a time. */
function startOutages(stage: Stage, cluster: MemoryCluster): { stop: () => void } {
  const { runtime } = stage;
  let stopped = false;
  const next = (): void => {
    if (stopped) return;
    const broker = cluster.broker(brokers[Math.floor(runtime.random() * brokers.length)]!);
    const dies = runtime.random() < 0.5;
    if (dies) broker.kill();
    else broker.pause();
    runtime.schedule(outageMs, () => (dies ? broker.restart() : broker.resume()));
    runtime.schedule(outageEveryMs, next);
  };
  runtime.schedule(outageEveryMs, next);
  return {
    stop: () => {
      stopped = true;
    },
  };
}

function faultCounts(cluster: MemoryCluster): [string, number][] {
  const { eventCounts } = cluster;
  const count = (type: keyof typeof eventCounts) => eventCounts[type] ?? 0;
  return [
    ['requests lost', count('request-lost')],
    ['responses lost', count('reply-lost')],
    ['responses delayed', count('reply-delayed')],
    ['requests doubled by the network', count('request-duplicated')],
    ['connections reset', count('connection-reset')],
    ['brokers killed', count('broker-killed')],
    ['brokers frozen', count('broker-paused')],
    ['leaders elected', count('leader-elected')],
    ['repeats that a broker recognised', count('batch-recognised')],
    ['batches that a broker refused', count('batch-refused')],
  ];
}

function storedInSession({ partition, offset, value, headers }: ConsumedRecord): StoredInSession {
  const session = headers.find(([name]) => name === 'session')?.[1];
  return {
    session: Buffer.from(session ?? []).toString('utf8'),
    id: paymentIdOf(value!),
    partition,
    offset: BigInt(offset),
  };
}
