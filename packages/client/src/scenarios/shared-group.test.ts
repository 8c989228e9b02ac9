import { expect, it, vi } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start } from '../testkit/service.testkit.ts';

const knowing = (...types) =>
  defineTopic('orders', { events: Object.fromEntries(types.map((type) => [type, z.object({})])) });
const [placed, paid, both] = [knowing('placed'), knowing('paid'), knowing('placed', 'paid')];
const billing = { groupId: 'billing', topics: ['orders'], groupProtocol: 'classic', heartbeatIntervalMs: 20 };

it('a consume for each event type is refused in one group, and gets every event with a group each', async () => {
  const { sendonce } = await start();
  const handled = [];
  const consume = (type, groupId) =>
    sendonce.consume({ ...billing, groupId, handle: ({ value }) => String(value) === type && handled.push(type) });
  await consume('placed', 'billing');
  await expect(consume('paid', 'billing')).rejects.toMatchObject({
    code: 'CONFIG',
    message: expect.stringMatching(/another handler.*its own groupId.*same function.*another client/),
  });
  await consume('paid', 'payments');
  await sendonce.publish(
    [0, 1, 2].flatMap((partition) => ['placed', 'paid'].map((value) => ({ topic: 'orders', partition, value }))),
  );
  await sendonce.idle();
  expect(handled).toHaveLength(6);
});

it('a group may have another handler in another client or after a close, and the same one twice', async () => {
  const { sendonce, kafka } = await start();
  await (await sendonce.consume({ ...billing, handle() {} })).close();
  const handle = () => {};
  for (const _ of [1, 2]) await sendonce.consume({ ...billing, decode: (bytes) => JSON.parse(bytes), handle });
  await (await start({ kafka })).sendonce.consume({ ...billing, handle() {} });
  expect(sendonce.health().consumers.filter(({ state }) => state !== 'closed')).toHaveLength(2);
});

it.each([
  ['topics', (definition) => ({ topics: [definition] })],
  ['decode', (definition) => ({ topics: [/^ord/], decode: definition })],
])('one function that skips unknown types needs one definition in %s', async (_, reading) => {
  const { sendonce } = await start();
  const handle = vi.fn();
  const consume = (definition) =>
    sendonce.consume({ ...billing, unknownTypes: 'skip', handle, ...reading(definition) });
  const first = await consume(placed);
  await expect(consume(paid)).rejects.toThrow(/another definition.*one definition with all types/);
  await first.close();
  for (const _ of [1, 2]) await consume(both);
  await sendonce.publish([0, 1, 2].map((partition) => paid.event('paid', {}, { partition })));
  await sendonce.idle();
  expect(handle).toHaveBeenCalledTimes(3);
});
