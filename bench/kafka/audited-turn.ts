import { type KafkaCluster, offsetsOf, withAdmin } from '@sendonce/test-services';
import { BatchCounter, cpuSeconds } from './broker-work.ts';
import type { Figures } from './load.ts';
import type { Row } from './report.ts';
import type { Target } from './target.ts';

/** Throws unless the topic grew by the records that the client saw acknowledged. A refused record may have been written too. */
export function assertAppended(appended: number, sent: Pick<Figures, 'acknowledged' | 'refused'>): void {
  const { acknowledged, refused } = sent;
  if (acknowledged > 0 && appended >= acknowledged && appended <= acknowledged + refused) return;
  throw new Error(
    `It reported ${acknowledged} acknowledged and ${refused} refused records, and the topic grew by ${appended}.`,
  );
}

async function recordsIn(kafka: KafkaCluster, topic: string): Promise<number> {
  const offsets = await withAdmin(kafka.bootstrap, (admin) => offsetsOf(admin, topic));
  return offsets.reduce((sum, { high }) => sum + Number(high), 0);
}

async function withBrokerCpu(pids: readonly number[], turn: () => Promise<Figures>): Promise<Row & Figures> {
  const before = cpuSeconds(pids);
  const figures = await turn();
  return { ...figures, brokerCpuNsPerRecord: ((cpuSeconds(pids) - before) * 1e9) / figures.acknowledged };
}

/** Returns a function that runs a client's turn, checks its count against the topic's end offsets, and adds the brokers' figures. */
export function auditorOf({ kafka, pids }: Target, topic: string): (turn: () => Promise<Figures>) => Promise<Row> {
  if (kafka === undefined) return (turn) => withBrokerCpu(pids, turn);
  const batches = new BatchCounter(kafka.logDir(1), topic);
  return async (turn) => {
    const before = await recordsIn(kafka, topic);
    batches.sinceLastCall();
    const figures = await withBrokerCpu(pids, turn);
    assertAppended((await recordsIn(kafka, topic)) - before, figures);
    return { ...figures, ...batches.sinceLastCall() };
  };
}
