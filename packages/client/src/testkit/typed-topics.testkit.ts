import { expect, vi } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start } from './service.testkit.ts';

export const fields = z.object({ id: z.string() });
const knowing = (...types) =>
  defineTopic('orders', { key: ({ id }) => id, events: Object.fromEntries(types.map((type) => [type, fields])) });
const types = ['placed', 'discounted', 'cancelled'];
export const [before, after] = [knowing('placed', 'cancelled'), knowing(...types)];
export const events = types.map((type) => after.event(type, { id: 'a' }, { partition: 0 }));
export const billing = { groupId: 'billing', deadLetterTopic: 'billing.dlq' };

export function recording(seen, { isBatch, ...options } = {}) {
  const record = (given) => void seen.push(...[given].flat().map(({ value }) => value.type));
  return { ...billing, ...options, [isBatch ? 'handleBatch' : 'handle']: record };
}

export async function expectWaitForDeploy(clientOptions, options) {
  const { sendonce, kafka, logs } = await start(clientOptions);
  const seen = [];
  await sendonce.publish(events);
  const old = await sendonce.consume({ ...recording(seen, options), topics: [before] });
  const waiting = /orders-0.*offset 1 .*Waiting for a release that knows the event type "discounted"/;
  await vi.waitFor(() => expect(sendonce.health().reasons).toEqual([expect.stringMatching(waiting)]), 20_000);
  expect(logs.find(({ level }) => level === 'warn').message).toMatch(waiting);
  expect(sendonce.health()).toMatchObject({ isLive: true, isReady: true });
  // The group's committed offset must be that of the unknown event, since that is where another process would start.
  await vi.waitFor(async () => expect((await old.lag())[0]).toMatchObject({ partition: 0, lag: 2n }), 20_000);
  await old.close();
  expect(seen).toEqual(['placed']);
  await sendonce.consume({ ...recording(seen, options), topics: [after] });
  await sendonce.idle();
  expect([seen, kafka.records('billing.dlq')]).toEqual([types, []]);
}

export async function expectSkip(clientOptions, options) {
  const { sendonce, kafka, warnings } = await start(clientOptions);
  const seen = [];
  const claiming = { ...after.event('discounted', { id: 'a' }, { partition: 0 }), idempotencyKey: 'cancelled-a' };
  await sendonce.publish([events[0], claiming, { ...events[2], idempotencyKey: 'cancelled-a' }, events[1]]);
  const consume = () => sendonce.consume({ ...recording(seen, options), topics: [before], unknownTypes: 'skip' });
  const first = await consume();
  await sendonce.idle();
  await first.close();
  await sendonce.publish(events[0]);
  await consume();
  await sendonce.idle();
  expect([seen, kafka.records('billing.dlq'), warnings()]).toEqual([['placed', 'cancelled', 'placed'], [], []]);
}
