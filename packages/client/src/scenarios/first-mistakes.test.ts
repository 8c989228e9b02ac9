import { memoryStore } from '@sendonce/consumer-dedup';
import * as v from 'valibot';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import { defineTopic } from '../index.ts';
import { billing, order, start, usePGlite } from '../testkit/service.testkit.ts';

describe('C15 the error for an unknown option', () => {
  it.each([
    ['retries', '"attempts"'],
    ['handler', '"handle"'],
    ['group.id', '"groupId"'],
    ['sessionTimeout', '"sessionTimeoutMs"'],
    ['concurency', '"concurrency"'],
    ['concurrancy', '"concurrency"'],
    ['decoder', '"decode"'],
    ['tpoics', '"topics"'],
    ['fetchM', '"fetchMaxWaitMs" or "fetchMinBytes"'],
  ])('%s of consume suggests %s', async (name, suggestion) => {
    const { sendonce } = await start();
    await expect(sendonce.consume({ ...billing, [name]: 1 })).rejects.toMatchObject({
      message: `consume has no option "${name}". Did you mean ${suggestion}?`,
      fields: [name],
    });
  });

  it.each(['brokers', 'constructor', 'on', ''])('"%s", which resembles none, lists the options', async (name) => {
    const { sendonce } = await start();
    await expect(sendonce.consume({ ...billing, [name]: 1 })).rejects.toThrow(/It has: .*groupId/);
  });

  it('brokers of createClient suggests kafka.brokers', async () => {
    await expect(start({ brokers: [] })).rejects.toThrow('Did you mean "kafka.brokers"?');
  });

  it('retention of the deduplicator suggests retentionMs', async () => {
    const { sendonce } = await start();
    const dedup = { store: memoryStore(), retention: 1 };
    await expect(sendonce.consume({ ...billing, dedup })).rejects.toThrow('Did you mean "retentionMs"?');
  });
});

it('publish suggests event() if an event’s topic is a definition', async () => {
  const { sendonce } = await start();
  const orders = defineTopic('orders', { events: { placed: z.object({}) } });
  await expect(sendonce.publish({ topic: orders, value: {} })).rejects.toMatchObject({
    code: 'CONFIG',
    fields: ['topic'],
    message: expect.stringMatching(/definition of "orders".*definition\.event\(type, fields\)/),
  });
});

describe('the dead letter of an invalid value', () => {
  const Order = z.object({ id: z.string() });

  async function messageFor(decode, value) {
    const { sendonce, kafka } = await start();
    await sendonce.consume({ ...billing, decode, deadLetterTopic: 'billing.dlq' });
    await sendonce.publish({ topic: 'orders', value });
    await sendonce.idle();
    return JSON.stringify(kafka.records('billing.dlq', { format: 'json' })[0].headers);
  }

  it.each([
    ['parse of Zod 4', Order.parse, { id: 'a' }],
    ['parseAsync', Order.parseAsync, { id: 'a' }],
    ['parse of Zod 3', z3.object({ id: z3.string() }).parse, { id: 'a' }],
    ['a parser of Valibot', v.parser(v.object({ id: v.string() })), { id: 'a' }],
    ['parse of an array', z.array(Order).parse, []],
    ['parse of a union', z.discriminatedUnion('type', [z.object({ type: z.literal('a') })]).parse, { type: 'a' }],
  ])('suggests passing the schema if decode is %s', async (_, decode, value) => {
    expect(await messageFor(decode, value)).toContain('pass the schema itself');
  });

  it.each([[{}], [{ id: 1 }], [{ id: null }], [[]], [null]])(
    'blames only the data if a correct decoder rejects %j',
    async (value) => {
      const message = await messageFor((bytes) => Order.parse(JSON.parse(bytes)), value);
      expect(message).toContain('Invalid input');
      expect(message).not.toContain('decode');
    },
  );
});

describe('idle()', () => {
  const postgres = usePGlite();

  it('names a missing topic that no consumer reads, and resolves once it is created', async () => {
    const { sendonce } = await start({ postgres });
    await sendonce.publish([order('a'), { topic: 'refunds', value: 'a' }]);
    const message = 'the outbox has 1 row left. Events wait for topic "refunds". If it does not exist, create it';
    await vi.waitFor(() => expect(sendonce.idle({ timeoutMs: 200 })).rejects.toThrow(message), { timeout: 20_000 });
    await sendonce.ensureTopics({ refunds: {} });
    await sendonce.idle();
  });
});
