import { UnprocessableError } from '@sendonce/client';
import { expect, test } from 'vitest';
import { patiently } from '../advice/shop.testkit.ts';
import { type Billing, failing, longAgo, type VersionOptions } from './billing.testkit.ts';

/** Repairs the service that `open` returns, while it lags. One consumer cannot have both retry topics and held keys. */
export function testRepairs(open: () => Promise<Billing>): void {
  async function expectRepair(billing: Billing, options: VersionOptions, ids: number[]) {
    const lag = await billing.place(3, { key: 'customer' });
    const otherLag = await billing.place(3, { partition: 1, ...longAgo });
    expect(await billing.repair()).toMatchObject({ code: 0 });
    expect(billing.byRecordKey(await billing.drain(2, options))).toEqual(
      billing.byRecordKey([...ids, ...lag, ...otherLag]),
    );
  }

  test('each event of the period runs once more and in order, also one that was retried', async () => {
    const billing = await open();
    const options = { retryDelaysMs: [50], deadLetterTopic: billing.deadLetterTopic };
    const ids = [...(await billing.history(options)), ...(await billing.place(30, { key: 'customer' }))];
    const before = (id: number, topic: string) => topic === billing.orders && failing([ids[10], ids.at(-1)])(id);
    await billing.drain(1, { ...options, before });
    await expectRepair(billing, options, ids);
  });

  test('a held key from before the period keeps its events, and a dead letter behind it stays dead', async () => {
    const billing = await open();
    const options = { holdKeys: true, deadLetterTopic: billing.deadLetterTopic };
    const held = await billing.place(2, { key: 'held', ...longAgo });
    const [letter] = await billing.place(2, { key: 'refused', ...longAgo });
    const before = (id: number) => {
      failing(held)(id);
      failing([letter], new UnprocessableError('Refused.'))(id);
    };
    const client = await billing.start(1, { ...options, before });
    await expect.poll(() => billing.ran(1), patiently).toHaveLength(1);
    await billing.age();
    const ids = [];
    for (const key of ['customer', 'held', 'customer']) ids.push(...(await billing.place(2, { key })));
    await expect.poll(() => billing.ran(1), patiently).toHaveLength(5);
    await client.close();
    expect((await billing.rewind('--again --json')).out).toContain('"again":true,"events":4,"withoutKey":0');
    await expectRepair(billing, options, [...held, ...ids]);
  });
}
