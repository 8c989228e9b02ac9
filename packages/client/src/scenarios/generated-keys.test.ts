import { expect, it } from 'vitest';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();
const random = { generatedKeys: 'random' } as const;
const uuid = (version: number) =>
  new RegExp(`^[\\da-f]{8}-[\\da-f]{4}-${version}[\\da-f]{3}-[89ab][\\da-f]{3}-[\\da-f]{12}$`);

/** Resolves to the idempotency keys of an order, and of the invoice that its handler publishes. */
async function keysWith(options: object, idempotencyKey?: string): Promise<string[]> {
  const { sendonce } = await start(options);
  const keys: string[] = [];
  await sendonce.consume({
    groupId: 'billing',
    topics: ['orders', 'invoices'],
    async handle({ topic, headers }, { publish }) {
      keys.push(String(new Map(headers).get('idempotency-key')));
      if (topic === 'orders') await publish({ topic: 'invoices', value: 'x' });
    },
  });
  await sendonce.publish({ topic: 'orders', value: 'x', idempotencyKey });
  await sendonce.idle();
  await sendonce.close();
  return keys;
}

it.for([
  ['by default', 7, { postgres }],
  ['by default without Postgres', 7, {}],
  ['with the option of the client', 4, { postgres, ...random }],
  ['with the option of the outbox', 4, { postgres, outbox: random }],
  ['with the option and without Postgres', 4, random],
] as const)('%s, a generated key is a UUID of version %i', async ([, version, options]) => {
  expect((await keysWith(options))[0]).toMatch(uuid(version));
});

it('begins a time-ordered key with the time', async () => {
  const beforeMs = Date.now();
  const [key] = await keysWith({});
  const timeMs = Number.parseInt(key!.replace('-', ''), 16);
  expect(timeMs).toBeGreaterThanOrEqual(beforeMs);
  expect(timeMs).toBeLessThanOrEqual(Date.now());
});

it('changes neither given nor derived keys', async () => {
  const keys = await keysWith({ postgres }, 'order-1');
  expect(keys).toEqual(['order-1', expect.any(String)]);
  expect(await keysWith({ postgres, schema: 'random', ...random }, 'order-1')).toEqual(keys);
});

it('refuses an unknown kind of key', async () => {
  await expect(keysWith({ generatedKeys: 'v7' })).rejects.toMatchObject({ code: 'CONFIG', fields: ['generatedKeys'] });
});
