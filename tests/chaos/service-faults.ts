import { setTimeout as sleep } from 'node:timers/promises';
import { type KafkaBehindProxy, type KafkaCluster, rawRequest } from '@sendonce/test-services';
import type { PostgresService } from '@sendonce/test-services/databases';

/**
 * What happened to the brokers, and to all connections of one, counted. The proxy counts what happened to single requests.
 * `late requests` came to their broker after the client had given up their connection.
 */
export type BrokerFault =
  'frozen' | 'killed' | 'connections reset' | 'connections stalled' | 'late requests' | 'leaders moved back';

const frozenMs = { least: 1_000, most: 12_000 };
const stalledMs = { least: 4_000, most: 12_000 };
const downMs = { least: 500, most: 3_000 };
const pauseMs = { least: 1_000, most: 4_000 };
const electLeaders = 43;
const apiVersions = 18;
const pollMs = 500;
const responseTimeoutMs = 1_000;
/** A busy machine takes long to start a broker. */
const longestStartMs = 180_000;
const startsAtMost = 3;

/**
 * Marks a promise that is awaited only after the run as handled: an earlier rejection would end the process.
 */
export function awaitedLater<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}

/**
 * Restarts a broker. One that needs longer to get ready than `kafka.restart` waits gets ready all the same: only then may the next one fail.
 * Rejects when it has ended.
 */
export async function restartBroker(
  kafka: Pick<KafkaCluster, 'restart' | 'state' | 'brokerPort'>,
  brokerId: number,
): Promise<void> {
  try {
    await kafka.restart(brokerId);
  } catch (error) {
    const deadlineMs = performance.now() + longestStartMs;
    while (!(await responds(kafka.brokerPort(brokerId)))) {
      if (kafka.state(brokerId) === 'stopped' || performance.now() > deadlineMs) throw error;
      await sleep(pollMs);
    }
  }
}

function responds(port: number): Promise<boolean> {
  return rawRequest(port, apiVersions, 0, Buffer.alloc(0), responseTimeoutMs).then(
    () => true,
    () => false,
  );
}

/** Starts a database that was stopped. One that does not respond in time has been ended, and needs another start. */
export async function startDatabase(database: Pick<PostgresService, 'start'>): Promise<void> {
  for (let starts = 1; ; starts++) {
    try {
      return await database.start();
    } catch (error) {
      if (starts === startsAtMost) throw error;
      await sleep(pollMs);
    }
  }
}

/** Elects the preferred leader of every partition: leadership moves back to where failures took it from. */
async function moveLeadersBack({ kafka }: KafkaBehindProxy, brokerId: number): Promise<void> {
  const body = Buffer.alloc(9);
  body.writeInt32BE(-1, 1); // every partition
  body.writeInt32BE(5_000, 5);
  await rawRequest(kafka.brokerPort(brokerId), electLeaders, 1, body, 6_000);
}

/**
 * Freezes, kills and restarts brokers, and resets and stalls the connections to them. It is one broker at a time, so that replication 3
 * with two in-sync replicas always has a way on.
 * Ends, with every broker running, soon after `signal` aborts.
 */
export async function injectBrokerFaults(
  cluster: KafkaBehindProxy,
  random: () => number,
  signal: AbortSignal,
  note: (text: string) => void,
): Promise<Map<BrokerFault, number>> {
  const { kafka, proxy } = cluster;
  const counts = new Map<BrokerFault, number>();
  const add = (what: BrokerFault, count = 1) => counts.set(what, (counts.get(what) ?? 0) + count);
  const between = ({ least, most }: { least: number; most: number }) => least + random() * (most - least);
  const pause = (ms: number) => sleep(ms, undefined, { signal }).catch(() => {});
  while (!signal.aborted) {
    await pause(between(pauseMs));
    const brokerId = 1 + Math.floor(random() * kafka.brokerIds.length);
    const draw = random();
    if (draw < 0.25) {
      add('frozen');
      note(`broker ${brokerId} frozen`);
      kafka.freeze(brokerId);
      await pause(between(frozenMs));
      kafka.resume(brokerId);
      note(`broker ${brokerId} resumed`);
    } else if (draw < 0.45) {
      add('killed');
      note(`broker ${brokerId} killed`);
      await kafka.kill(brokerId);
      await pause(between(downMs));
      await restartBroker(kafka, brokerId);
      note(`broker ${brokerId} restarted`);
    } else if (draw < 0.75) {
      add('connections stalled');
      note(`connections to broker ${brokerId} stalled`);
      const stalled = proxy.stallConnections(brokerId);
      await pause(between(stalledMs));
      const { abandonedRequests } = stalled;
      stalled.release();
      add('late requests', abandonedRequests);
      note(`connections to broker ${brokerId} released, with ${abandonedRequests} late requests`);
    } else if (draw < 0.85) {
      add('connections reset');
      note(`connections to broker ${brokerId} reset`);
      proxy.resetConnections(brokerId);
    } else {
      add('leaders moved back');
      note('leaders moved back');
      await moveLeadersBack(cluster, brokerId).catch(() => {}); // no controller for the moment
    }
  }
  return counts;
}
