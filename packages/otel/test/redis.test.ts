import { SpanKind } from '@opentelemetry/api';
import { createClient } from '@sendonce/client';
import { startRedis } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { everySpan, linksTo, observed, useContexts } from '../src/testkit/observed.testkit.ts';

useContexts();

test('a duplicate’s span links to the original event’s span, even when the consumer claims idempotency keys in Redis one event ahead', async () => {
  await using service = await startRedis({ own: true });
  const redis = new Redis(service.url);
  onTestFinished(() => redis.disconnect());
  const { telemetry, spans } = observed(everySpan);
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 1 } } });
  const transport = () => kafka.transport();
  await using sendonce = await createClient({ kafka: { transport }, redis, telemetry, logger: () => {} });
  await sendonce.publish([...'abcbc'].map((id) => ({ topic: 'orders', key: id, idempotencyKey: id, value: { id } })));
  const log: string[] = [];
  const send = redis.sendCommand.bind(redis);
  redis.sendCommand = (command, stream) => {
    if (command.args.some((arg) => String(arg).endsWith('/b'))) log.push('request for b');
    return send(command, stream);
  };
  const hooks = { onOutcome: ({ key }: { key: unknown }) => void log.push(`outcome of ${key}`) };
  await sendonce.consume({ groupId: 'mail', topics: ['orders'], dedup: { hooks }, handle: () => {} });
  await sendonce.idle({ timeoutMs: 30_000 });

  expect(log[0]).toBe('request for b');
  const attempts = spans.ended.filter(({ kind }) => kind === SpanKind.CONSUMER);
  const linked = attempts.map((span) => attempts.findIndex((other) => linksTo(span, other)));
  expect(linked).toEqual([-1, -1, -1, 1, 2]);
});
