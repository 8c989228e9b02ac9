import { expect, test } from 'vitest';
import { type BatchOutcome, DeliveryError } from '../index.ts';
import { bench } from '../testkit/producer.testkit.ts';

test('batch outcomes, errors and stats expose both current property names, such as `deliveryStatus`, and deprecated ones, such as `fate`', async () => {
  const outcomes: BatchOutcome[] = [];
  const hooks = { onBatchSettled: (_: unknown, outcome: BatchOutcome) => void outcomes.push(outcome) };
  const { producer, runtime, transport } = await bench({ hooks, logger: { info: () => {}, warn: () => {} } });
  producer.enqueue({ topic: 'payments', value: 'a' });
  await runtime.settle();
  transport.only().refuse('INVALID_RECORD');
  await runtime.advance(0);
  const status = { deliveryStatus: 'not-stored', fate: 'not-stored' };
  expect(outcomes).toMatchObject([{ ...status, error: status }]);
  expect(Object.keys(outcomes[0]!)).not.toContain('deliveryStatus');
  const stats = producer.stats();
  expect(stats).toMatchObject({ unhandledFailures: 1, unheardFailures: 1, responses: stats.answers });
});

test('when a DeliveryError is built from another’s spread properties, overriding either deliveryStatus or its deprecated alias, fate, sets both', () => {
  const error = new DeliveryError('failed', { deliveryStatus: 'not-stored', attempts: 1, topic: 't', partition: 0 });
  const status = { deliveryStatus: 'unknown', fate: 'unknown' };
  expect(new DeliveryError('failed', { ...error, fate: 'unknown' })).toMatchObject(status);
  expect(new DeliveryError('failed', { ...error, deliveryStatus: 'unknown' })).toMatchObject(status);
});
