import type { PGlite } from '@electric-sql/pglite';
import type { MikroORM } from '@mikro-orm/postgresql';
import { memoryStore } from '@sendonce/consumer-dedup';
import { createMemoryCluster } from '@sendonce/transport-memory';
import type { drizzle } from 'drizzle-orm/node-postgres';
import type { Kysely } from 'kysely';
import type { Pool } from 'pg';
import { expect, expectTypeOf, it } from 'vitest';
import { z } from 'zod';
import { type Client, type ConsumerMessage, createClient, defineTopic, joined } from '../index.ts';

const placed = z.object({ id: z.string(), total: z.number() });
const orders = defineTopic('orders', { events: { placed, cancelled: z.object({ id: z.string() }) } });
const invoices = defineTopic('invoices', { events: { sent: z.object({ number: z.number() }) } });

it('a handler gets the union, narrowed by type and by source topic', async () => {
  const kafka = createMemoryCluster({ topics: { orders: {}, invoices: {}, audit: {} } });
  await using sendonce = await createClient({ kafka });
  const seen: unknown[] = [];
  await sendonce.consume({
    groupId: 'one',
    topics: [orders],
    dedup: { store: memoryStore() },
    handleBatch: async (messages, { markDone }) => {
      for (const message of messages) {
        expectTypeOf(message.value.type).toEqualTypeOf<'placed' | 'cancelled'>();
        if (message.value.type === 'placed') seen.push(message.value.total);
        await markDone(message);
      }
    },
  });
  await sendonce.consume({
    groupId: 'mixed',
    topics: [orders, invoices, 'audit'],
    handle: ({ sourceTopic, value }) => {
      if (sourceTopic === 'audit') expectTypeOf(value).toEqualTypeOf<Buffer | null>();
      else expectTypeOf(value.type).toEqualTypeOf<'placed' | 'cancelled' | 'sent'>();
      seen.push(sourceTopic === 'invoices' ? value.number : sourceTopic === 'audit' ? value : value.id);
    },
  });
  await sendonce.consume({
    groupId: 'decoded',
    topics: [invoices, 'audit'],
    decode: z.boolean(),
    handle: (message) => {
      if (message.sourceTopic === 'audit') seen.push(message.value satisfies boolean);
    },
  });
  await sendonce.consume({
    groupId: 'names',
    topics: ['orders'],
    decode: placed,
    handle: (message) => expectTypeOf(message).toEqualTypeOf<ConsumerMessage<{ id: string; total: number }>>(),
  });
  const audit = { topic: 'audit', value: true };
  await sendonce.publish([
    orders.event('placed', { id: 'a', total: 20 }),
    invoices.event('sent', { number: 7 }),
    audit,
  ]);
  await sendonce.idle();
  expect(new Set(seen)).toEqual(new Set([20, 'a', 7, Buffer.from('true'), true]));
});

it('a service that is typed Client takes the client of a pool and of PGlite', () => {
  const service = (sendonce: Client) =>
    sendonce.transaction(async ({ client }) => {
      const { rows, rowCount } = await client.query<{ id: string }>('DELETE FROM orders RETURNING id');
      return rowCount ?? rows[0]?.id;
    });
  type Parameter = Parameters<typeof service>[0];
  expectTypeOf<Awaited<ReturnType<typeof createClient<Pool>>>>().toExtend<Parameter>();
  expectTypeOf<Awaited<ReturnType<typeof createClient<PGlite>>>>().toExtend<Parameter>();
});

it('joined returns the type of the Drizzle, Kysely or MikroORM object that it gets', () => {
  type Objects = [ReturnType<typeof drizzle<{ orders: object }>>, Kysely<{ orders: { id: string } }>, MikroORM];
  const join = (...[db, kysely, orm]: Objects) => [joined(db), joined(kysely), joined(orm)] as const;
  expectTypeOf(join).returns.toEqualTypeOf<Readonly<Objects>>();
});
