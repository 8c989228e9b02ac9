import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test, vi } from 'vitest';
import { billing, order, start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();
const leak = () => new Error('cannot reach postgres://app:hunter2@db');
const masked = 'cannot reach postgres://app:***@db';

test("a handler's error reaches the dead-letter topic and the log with its password masked", async () => {
  const { sendonce, kafka, logs } = await start({ postgres });
  const handle = () => Promise.reject(new Error('billing failed', { cause: leak() }));
  await sendonce.consume({ ...billing, handle, deadLetterTopic: 'billing.dlq', attempts: 1 });
  await sendonce.publish(order('a'));
  await sendonce.idle();
  const [letter] = kafka.records('billing.dlq');
  expect(letter.headers['parked-error']).toContain(masked);
  expect(JSON.stringify([letter.headers, logs])).not.toContain('hunter2');
});

test("a driver's error reaches health() and the log with its password masked", async () => {
  const fail = () => Promise.reject(leak());
  const redis = { call: fail, callBuffer: fail };
  const { sendonce, logs } = await start({ redis });
  await vi.waitFor(() => expect(sendonce.health().redis.reason).toContain(masked));
  expect(sendonce.health().reasons).toEqual(['Redis is unavailable: an error without a code']);
  expect(JSON.stringify([sendonce.health(), logs])).not.toContain('hunter2');
});

test.for([
  [
    'sasl.password',
    (fail) => ({
      sasl: { mechanism: 'scram-sha-256', username: 'app', password: fail },
      unencryptedCredentialsTo: ['127.0.0.1'],
    }),
  ],
  ['ssl', (fail) => ({ ssl: fail })],
])('the error of the function %s is not among the reasons, and is masked elsewhere', async ([name, optionsWith]) => {
  const server = await createMemoryCluster().listen({ users: { app: 'unused' } });
  onTestFinished(() => server.close());
  const { brokers } = server;
  const options = optionsWith(() => Promise.reject(leak()));
  const { sendonce, logs } = await start({ postgres, kafka: { brokers, ...options } });
  await vi.waitFor(() => expect(sendonce.health().producer.reason).toContain(masked), 20_000);
  const { reasons } = sendonce.health();
  expect(reasons).toEqual([
    expect.stringMatching(`^Kafka: .*the \`${name}\` function failed\\. The log has its error\\.$`),
  ]);
  expect(JSON.stringify(logs)).toContain(masked);
  expect(JSON.stringify([sendonce.health(), logs])).not.toContain('hunter2');
});
