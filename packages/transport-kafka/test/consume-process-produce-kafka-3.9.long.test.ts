import { startKafka } from '@sendonce/test-services';
import { test } from 'vitest';
import { dieAtEveryStep, outlastTransactionTimeout } from './consume-process-produce.testkit.ts';

test('X7: on Kafka 3.9, the consume-process-produce example writes one invoice per order, although its process is repeatedly killed in mid-transaction', async () => {
  await using kafka = await startKafka({ version: '3.9.1' });
  for (const topic of ['orders', 'invoices']) await kafka.createTopic({ topic, partitions: 2 });
  await dieAtEveryStep(kafka.bootstrap, ['24 before', '24 after', '25 before', '25 after', '28 after', '26 after']);
}, 300_000);

test('X5: on Kafka 3.9, the consume-process-produce example continues after a transaction timeout', async () => {
  await using kafka = await startKafka({ version: '3.9.1' });
  for (const topic of ['orders', 'invoices']) await kafka.createTopic({ topic, partitions: 2 });
  await outlastTransactionTimeout(kafka.bootstrap);
}, 300_000);
