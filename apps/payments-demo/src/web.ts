import { LiveTrace } from '@sendonce/explainer/live';
import { createLabCluster, labBrokers, labPartitions, watchableTimes } from './lab/lab-cluster.ts';
import { livePage } from './page/live-page.ts';
import { checkPortIsFree } from './start/port.ts';
import { runUntilStopped } from './start/run.ts';
import { readSettings } from './start/settings.ts';
import { memoryPaymentsCluster } from './system/cluster/memory-payments-cluster.ts';
import { startPaymentSystem } from './system/payment-system.ts';

/** `npm run demo:web`: broker, database and keys in this process; nothing to install. */
await runUntilStopped(async () => {
  const { port, consumers, logLevel } = readSettings(process.env);
  await checkPortIsFree(port);
  process.stdout.write('A database starts in this process. That takes some seconds.\n');
  const cluster = createLabCluster();
  const live = new LiveTrace({ cluster, brokers: labBrokers, requestTimeoutMs: watchableTimes.requestTimeoutMs });
  const { requestTimeoutMs, deliveryTimeoutMs } = watchableTimes;
  const system = await startPaymentSystem({
    cluster: memoryPaymentsCluster(cluster, { requestTimeoutMs, connectTimeoutMs: requestTimeoutMs }),
    database: 'pglite',
    partitions: labPartitions,
    hooks: live.hooks,
    notifications: 'memory',
    port,
    consumers,
    logger: { level: logLevel },
    // Batches that wait for the broker's response would hardly ever be several on their way; a visitor is to see them.
    times: { requestTimeoutMs, deliveryTimeoutMs, lingerMs: 0 },
    instruments: [(running) => livePage(running, live, { cluster })],
  });
  process.stdout.write(`Open ${system.url} in a browser. The API is there too: POST /payments. Ctrl-C stops it.\n`);
  return system;
});
