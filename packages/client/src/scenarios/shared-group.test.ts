import { expect, it, vi } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start } from '../testkit/service.testkit.ts';

const knowing = (type, options = {}, topic = 'orders') =>
  defineTopic(topic, { events: { [type]: z.object({}) }, ...options });
const paid = knowing('paid');
const wider = defineTopic('orders', { events: { placed: z.object({}), paid: z.object({}) } });

/** Runs a consumer of "placed" beside another, sends two "paid" events to each partition, and returns the warnings. */
async function warningsBeside(other, { own = {}, isClosed = false } = {}) {
  const { sendonce, logs } = await start();
  const common = {
    groupId: 'billing',
    unknownTypes: 'skip',
    heartbeatIntervalMs: 20,
    commitIntervalMs: 0,
    handle() {},
  };
  const first = await sendonce.consume({ ...common, topics: [knowing('placed')], ...own });
  const second = await sendonce.consume({ ...common, ...other });
  for (const each of [second, first]) await vi.waitFor(() => expect(each.health().partitions).not.toEqual([]), 60_000);
  if (isClosed) await second.close();
  const headers = { region: 'eu' };
  await sendonce.publish([0, 0, 1, 1, 2, 2].map((partition) => paid.event('paid', {}, { partition, headers })));
  await sendonce.idle();
  return logs.filter(({ code }) => code !== undefined);
}

const codec = { decode: async (bytes) => JSON.parse(bytes) };

it.each([
  ['definitions as topics', { topics: [paid] }, {}],
  ['definitions as decode', { topics: [/^ord/], decode: paid }, { topics: ['orders'], decode: knowing('placed') }],
  ['an async codec', { topics: [paid] }, { topics: [knowing('placed', { codec })] }],
  ['handleBatch', { topics: [paid] }, { handle: undefined, handleBatch() {} }],
])('a consumer warns once if it skips a type that another of its group declares, with %s', async (_, other, own) => {
  const message = expect.stringMatching(/type "paid".*one groupId/);
  expect(await warningsBeside(other, { own })).toMatchObject([
    { code: 'SENDONCE_SHARED_GROUP', groupId: 'billing', topic: 'orders', message },
  ]);
});

it.each([
  ['is in another group', { topics: [paid], groupId: 'mail' }, {}],
  ['has closed', { topics: [paid] }, { isClosed: true }],
  ['does not declare the type either', { topics: [knowing('cancelled')] }, {}],
  ['declares the type for another topic', { topics: [knowing('placed'), knowing('paid', {}, 'invoices')] }, {}],
  ['uses the definition to decode another topic', { topics: ['invoices'], decode: paid }, {}],
  ['reads its types from another place', { topics: [knowing('paid', { type: { header: 'region' } })] }, {}],
  ['may do the same job with a wider definition', { topics: [wider] }, {}],
  ['has no definition', { topics: ['orders'], unknownTypes: undefined }, {}],
])('a consumer skips a type without a warning if the other consumer %s', async (_, other, settings) => {
  expect(await warningsBeside(other, settings)).toEqual([]);
});
