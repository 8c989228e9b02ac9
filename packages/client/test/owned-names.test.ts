/** What the client does with a group ID, namespace or prefix that has a stray character, or that belongs to another group. */
import { redisStore } from '@sendonce/consumer-dedup/redis';
import { describe, expect, it, vi } from 'vitest';
import { createClient } from '../src/index.ts';
import { useStores } from './stores.testkit.ts';

const startWith = useStores();
const order = { topic: 'orders', partition: 0, value: '', idempotencyKey: 'order-1' };
const refusal = (field: string, cause: RegExp) => ({ fields: [field], message: expect.stringMatching(cause) });

describe.each(['Postgres', 'Redis'] as const)('on %s', (store) => {
  async function handledOrder() {
    const service = await startWith(store);
    const billing = { groupId: 'billing', topics: ['orders'], handle: vi.fn() };
    await service.sendonce.publish(order);
    const consumer = await service.sendonce.consume(billing);
    await service.idle();
    return { ...service, billing, consumer };
  }

  it('a namespace with a stray character is refused, and without it a repeat has no effect', async () => {
    const { sendonce, idle, billing, consumer } = await handledOrder();
    await consumer.close();
    await sendonce.publish(order);
    const strays = {
      'billing\r': /carriage return.*U\+000D.*Remove/,
      '\ufeffbilling': /byte order mark/,
      'billing ': /a space/,
      '"billing"': /quotation mark/,
    };
    for (const [namespace, cause] of Object.entries(strays))
      await expect(sendonce.consume({ ...billing, dedup: { namespace } })).rejects.toMatchObject(
        refusal('namespace', cause),
      );
    await sendonce.consume({ ...billing, dedup: { namespace: 'billing' } });
    await idle();
    expect(billing.handle).toHaveBeenCalledOnce();
  });

  it('a namespace with a stray character keeps the keys that it has', async () => {
    const { sendonce, idle, billing, consumer, pool, redis } = await handledOrder();
    await consumer.close();
    if (store === 'Postgres') {
      const { rows } = await pool.query(
        "SELECT tablename FROM pg_tables WHERE tablename ~ '^sendonce_dedup_(keys_.|offsets)$'",
      );
      for (const { tablename } of rows)
        await pool.query(`UPDATE sendonce.${tablename} SET namespace = $1`, ['billing\r']);
    } else {
      const names = await redis.keys(`${redis.options.keyPrefix}sendonce:billing*`);
      for (const name of names.map((each) => each.slice(redis.options.keyPrefix!.length)))
        await redis.rename(name, name.replace('billing', 'billing\r'));
    }
    await sendonce.publish(order);
    await sendonce.consume({ ...billing, dedup: { namespace: 'billing\r' } });
    await idle();
    expect(billing.handle).toHaveBeenCalledOnce();
  });

  it("a group is refused in the namespace of the client's other group, and handles every event in its own", async () => {
    const { sendonce, idle, billing } = await handledOrder();
    const mail = { ...billing, groupId: 'mail', from: new Date(0), handle: vi.fn() };
    await expect(sendonce.consume({ ...mail, dedup: { namespace: 'billing' } })).rejects.toMatchObject({
      code: 'SHARED_NAMESPACE',
    });
    await sendonce.consume(mail);
    await idle();
    expect(mail.handle).toHaveBeenCalledOnce();
  });

  it("a group is refused in the namespace of another client's running group, unless it has a time to start from", async () => {
    const { sendonce, pool, redis } = await startWith(store);
    const stores = store === 'Postgres' ? { postgres: pool } : ({ redis } as object);
    await using other = await createClient({ kafka: { transport: sendonce.transport }, logger() {}, ...stores });
    const shared = { topics: ['orders'], dedup: { namespace: 'shop' }, handle() {} };
    await sendonce.consume({ ...shared, groupId: 'billing' });
    const start = (options = {}) => other.consume({ ...shared, groupId: 'mail', ...options } as never);
    await expect(start()).rejects.toMatchObject({ code: 'SHARED_NAMESPACE' });
    await start({ from: new Date() });
  });
});

it('a Redis prefix with a stray character is refused unless it has keys', async () => {
  const { redis } = await startWith('no store');
  const open = (prefix: string) => redisStore({ client: redis, prefix }).open();
  await expect(open('shop:\n')).rejects.toMatchObject(refusal('prefix', /line feed.*Remove/));
  await open('shop:');
  await open('the shop:');
  await redis.set('shop:\nbilling\0orders//order-1', '');
  await open('shop:\n');
});
