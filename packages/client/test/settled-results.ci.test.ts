import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  inspectedCalls,
  PostgresCallInspector,
  RedisInspector,
  withCallResult,
} from '@sendonce/consumer-dedup/internal';
import { createMemoryCluster } from '@sendonce/transport-memory';
import * as v from 'valibot';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { type Call, createClient } from '../src/index.ts';
import { eventsOf } from './redis-calls.testkit.ts';
import { useServers } from './stores.testkit.ts';

const connect = useServers({ migrated: true });
const schema = z.object({ id: z.string() });

describe.each(['Postgres', 'Redis'])('on %s, an operator’s result', (store) => {
  /** Leaves a dead letter whose call has got a 504, or a response that `schema` rejects. */
  async function deadLetter(charge: (call: Call, url: string) => Promise<unknown>, status = 504) {
    const requests = vi.fn((_, response) => response.writeHead(status, { connection: 'close' }).end('{}'));
    const provider = createServer(requests).listen(0, '127.0.0.1');
    onTestFinished(() => void provider.close());
    await once(provider, 'listening');
    const url = `http://127.0.0.1:${(provider.address() as AddressInfo).port}`;
    const { pool, redis } = await connect();
    const kafka = createMemoryCluster({ brokers: 1, topics: { orders: { partitions: 1 }, dlq: {} } });
    const stores: object = store === 'Redis' ? { redis } : { postgres: pool };
    const sendonce = await createClient({ kafka, logger() {}, ...stores });
    onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
    const service = { charge, received: [] as unknown[] };
    await sendonce.consume({
      ...{ groupId: 'billing', topics: ['orders'], deadLetterTopic: 'dlq', attempts: 1 },
      handle: async (_, { call }) => void service.received.push(await service.charge(call, url)),
    });
    const plain = redis.duplicate({ keyPrefix: '' });
    onTestFinished(() => plain.disconnect());
    const inspector =
      store === 'Redis'
        ? new RedisInspector(plain, `${redis.options.keyPrefix}sendonce:`)
        : new PostgresCallInspector(pool, 'sendonce.sendonce_dedup');
    const events = () => eventsOf(inspector);
    async function deliver(): Promise<void> {
      await sendonce.publish({ topic: 'orders', idempotencyKey: 'a', value: 'a' });
      await sendonce.idle({ failFast: false, timeoutMs: 30_000 });
    }
    await deliver();
    return Object.assign(service, {
      requests,
      deliver,
      events,
      settle: async (json: string) => inspector.change(await events(), (each) => withCallResult(each, 'charge', json)),
      outcomes: async () => (await events()).flatMap(inspectedCalls).map(({ outcome }) => outcome),
      lastError: () => kafka.records('dlq').at(-1)!.headers,
    });
  }
  const options = { maxWaitMs: 0 };
  const checkedBy = (schema: z.ZodType | v.GenericSchema) => (call: Call, url: string) =>
    call('charge', ({ fetchJson }) => fetchJson(url, { body: {}, schema }), options);

  it.each([
    ['Zod, after a 504', schema, 504],
    ['Valibot, after a response that did not match', v.object({ id: v.string() }), 200],
  ])('fails the event until it is replaced by one that passes the schema: %s', async (_, schema, status) => {
    const billing = await deadLetter(checkedBy(schema), status);
    await billing.settle('{"charge":"ch_1"}');
    const [event] = await billing.events();
    expect(() => withCallResult(event!, 'charge', '{"id":"ch_2"}')).toThrow('final');
    for (let replay = 0; replay < 2; replay++) {
      await billing.deliver();
      expect([billing.received, await billing.outcomes()]).toEqual([[], ['unknown']]);
      expect(String(billing.lastError()['parked-error-code'])).toBe('CALL_RESULT');
      expect(String(Object.values(billing.lastError()))).toContain('does not match the schema at id');
    }
    await billing.settle('{"id":"ch_1","fee":1}');
    await billing.deliver();
    expect([billing.received, await billing.outcomes()]).toEqual([[{ id: 'ch_1' }], []]);
    expect(billing.requests).toHaveBeenCalledOnce();
  });

  it('fails the event even if the handler catches the error', async () => {
    const billing = await deadLetter(checkedBy(schema));
    billing.charge = (call, url) => checkedBy(schema)(call, url).catch(() => 'caught');
    await billing.settle('{}');
    await billing.deliver();
    expect(String(billing.lastError()['parked-error-code'])).toBe('CALL_RESULT');
    expect(await billing.outcomes()).toEqual(['unknown']);
  });

  it('is transformed once, however often the handler runs', async () => {
    const inEuros = checkedBy(z.number().transform((cents) => cents / 100));
    const billing = await deadLetter(inEuros);
    await billing.settle('2000');
    billing.charge = (call, url) => inEuros(call, url).then(() => Promise.reject(new Error('a bug')));
    await billing.deliver();
    billing.charge = inEuros;
    await billing.deliver();
    expect(billing.received).toEqual([20]);
  });

  it('stands for an empty body if it is null', async () => {
    const billing = await deadLetter(checkedBy(z.undefined()));
    await billing.settle('null');
    await billing.deliver();
    expect(billing.received).toEqual([undefined]);
  });

  it('passes once a deploy has loosened the schema', async () => {
    const billing = await deadLetter(checkedBy(schema));
    await billing.settle('{}');
    await billing.deliver();
    billing.charge = checkedBy(schema.partial());
    await billing.deliver();
    expect([billing.received, await billing.outcomes()]).toEqual([[{}], []]);
  });

  it('does not run a function that reshapes the response', async () => {
    const ran = vi.fn();
    const billing = await deadLetter((call, url) =>
      call('charge', async ({ fetchJson }) => (await fetchJson(url, { body: ran() ?? {}, schema })).id, options),
    );
    await billing.settle('"ch_1"');
    await billing.deliver();
    expect([billing.received, ran.mock.calls.length]).toEqual([['ch_1'], 1]);
  });

  it('does not run a function that a deploy has replaced, and stays rejected until it is given again', async () => {
    const billing = await deadLetter(checkedBy(schema));
    await billing.settle('{}');
    await billing.deliver();
    const sdk = vi.fn();
    billing.charge = (call) => call('charge', () => sdk());
    await billing.deliver();
    expect(billing.received).toEqual([]);
    await billing.settle('{}');
    await billing.deliver();
    expect([billing.received, sdk.mock.calls]).toEqual([[{}], []]);
  });
});
