import { payment, startProducer } from './parts.ts';
import { about, perSecond, type Scenario } from './scenario.ts';

const notEnoughReplicas = 19;
const notEnoughReplicasAfterAppend = 20;
const duplicateSequenceNumber = 46;

export const producerScenarios: Readonly<Record<string, Scenario>> = {
  'a partition’s leader changes': {
    burst: ['Leader change'],
    alerts: [],
    panels: {
      'Records sent': [perSecond(2)],
      'Retried records, by class': [perSecond(1)],
      'Retry ratio': [1 / 3, 1 / 3],
      'Attempts per batch, p99': [2],
      'Leader changes': [1],
      'Records per batch, p50': [1],
      Producers: [null, 1],
      'Producer IDs': [1, null],
    },
  },
  'the producer recovers from transient faults': {
    burst: [
      'Replicas lag after the append',
      'Oversized batches',
      'Producer ID unavailable',
      'Retry of an earlier batch',
      'Transaction aborted',
    ],
    alerts: [],
    panels: { 'Retries deduplicated by the broker': [1], 'Batches split': [1], 'Producer IDs': [null, [1, 5]] },
  },
  'a send times out': {
    burst: ['Delivery timeout'],
    alerts: ['SendonceRecordsFailed'],
    panels: { 'Records failed': [1], 'Delivery status unknown': [1], Errors: [1], 'sendonce:error_ratio:rate5m': [1] },
  },
  'the producer’s buffer is full': {
    burst: ['Buffer exhausted'],
    alerts: ['SendonceRecordsFailed'],
    panels: { 'Rejected: buffer full': [1] },
  },
  'a record that was enqueued without a callback fails': {
    burst: ['Unhandled failures'],
    alerts: ['SendonceRecordsFailed', 'SendonceUnheardFailures'],
    panels: { 'Unhandled failures': [1], 'Delivery status unknown': [0] },
  },
  'an unclean election loses records': {
    burst: ['Unclean election'],
    alerts: ['SendonceDataLossSuspected', 'SendonceSequenceErrors'],
    panels: { 'Data loss suspected': [1], 'Sequence errors': [2], 'Epoch bumps': [1], Resolutions: [1] },
  },
  'sequence gaps cause three epoch bumps, too few for the epoch bump alert': {
    burst: Array<string>(3).fill('Sequence gap after a timeout'),
    alerts: ['SendonceRecordsFailed'],
    panels: { 'Epoch bumps': [3] },
  },
  'sequence gaps cause four epoch bumps, enough for the epoch bump alert': {
    burst: Array<string>(4).fill('Sequence gap after a timeout'),
    alerts: ['SendonceRecordsFailed', 'SendonceEpochBumps'],
    panels: { 'Epoch bumps': [4] },
  },
  'a proxy repeats a Produce request': {
    async burst(process) {
      const producer = await startProducer(process);
      process.world.cluster.faults.injectError(duplicateSequenceNumber, {}, { when: 'after' });
      await producer.send(payment);
    },
    alerts: ['SendonceDuplicatesWithoutRetries'],
    panels: { 'Retries deduplicated by the broker': [1] },
  },
  'a retry is found to be a duplicate only after the next scrape': {
    async burst(process) {
      const { cluster, wait } = process.world;
      const transport = cluster.transport();
      const produce = transport.produce.bind(transport);
      transport.produce = (...request) => wait(20_000).then(() => produce(...request));
      const producer = await startProducer(process, { transport, requestTimeoutMs: 60_000 });
      cluster.faults.injectError(notEnoughReplicasAfterAppend, {}, { when: 'after' });
      void producer.send(payment);
    },
    alerts: [],
    panels: { 'Retries deduplicated by the broker': [1] },
  },
  'a producer is fenced': {
    burst: ['Producer fenced'],
    alerts: ['SendonceProducerStopped', 'SendonceRecordsFailed', 'SendonceSequenceErrors'],
    panels: { 'Producers stopped': [1] },
  },
  'a Kafka transaction’s commit gets no response': {
    burst: ['No commit response'],
    alerts: ['SendonceTransactionsUnknown'],
    panels: { Transactions: [perSecond(1)], 'Not committed': [1] },
  },
  'records have old timestamps': { burst: ['Old timestamps'], alerts: ['SendonceRetriesUnprotected'], panels: {} },
  'the application creates a producer for each request': {
    burst: ['One producer per request'],
    alerts: ['SendonceProducerChurn'],
    panels: { Producers: [null, 12] },
  },
  'a process keeps many producers open': {
    start: (process) => Promise.all(Array.from({ length: 12 }, () => startProducer(process))),
    alerts: [],
    panels: { Producers: [12, null] },
  },
  'each batch needs four attempts': {
    async start(process) {
      const producer = await startProducer(process);
      process.repeat(2_000, () => {
        if (process.world.isFaulty) process.world.cluster.faults.injectError(notEnoughReplicas, { times: 3 });
        return producer.send(payment);
      });
    },
    alerts: ['SendonceRetryRatioHigh', 'SendonceManyAttempts'],
    panels: {
      'Retry ratio': [about(0.75), about(0.75)],
      'Attempts per batch, p99': [4],
      'Send latency': [
        [0.5, 1],
        [0.5, 1],
      ],
    },
  },
  'the producer retries each batch of a low-traffic topic': {
    async start(process) {
      const producer = await startProducer(process);
      process.repeat(10_000, () => {
        process.world.cluster.faults.injectError(notEnoughReplicas);
        return producer.send(payment);
      });
    },
    alerts: [],
    panels: { 'Retry ratio': [about(0.5), about(0.5)] },
  },
  'a broker takes 40 seconds to respond, and the producer’s buffer fills': {
    async start(process) {
      const { world } = process;
      const transport = world.cluster.transport();
      const produce = transport.produce.bind(transport);
      transport.produce = (...request) => world.wait(world.isFaulty ? 40_000 : 1).then(() => produce(...request));
      const sizes = { bufferMemory: 4_096, maxRequestSize: 4_096, batchSize: 4_096 };
      const producer = await startProducer(process, { transport, requestTimeoutMs: 60_000, ...sizes });
      process.repeat(0, async () => {
        await producer.send({ ...payment, value: 'x'.repeat(3_800) });
        if (!world.isFaulty) await world.wait(7_000);
      });
    },
    alerts: ['SendonceSlowSends', 'SendonceBufferAlmostFull'],
    panels: {
      'Send latency': [
        [30, 60],
        [30, 60],
      ],
      'Request latency, p99': [[30, 60]],
      'Free buffer memory': [0],
      'Pending records and requests': [1, 1],
      'Batch size, p50': [[1_024, 4_096]],
    },
  },
};
