import { forwarded } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { type ConsumerMessage, retryThenDeadLetter, retryTopicsThenDeadLetter } from '../index.ts';
import { recordsIn, returnFrom } from '../testkit/dead-letters.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const topics = { payments: {}, invoices: {}, retry: {}, dlq: {} };
const published = 1_700_000_000_000;

test('sourceTimestamp stays the same in retry topics and over several replays', async () => {
  const group = new SimulatedGroup(1, { topics });
  const seen: ConsumerMessage<unknown>[] = [];
  await group.play(async () => {
    await group.send(['1'], 0, { key: 'k', timestamp: published });
    const delays = [{ topic: 'retry', afterMs: 10 }];
    await group.consume({
      decode: (bytes) => Number(String(bytes)),
      handle: (message) => Promise.reject(new Error(`attempt ${seen.push(message)}`)),
      onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'dlq', delays }),
    });
    for (const [round, to] of [undefined, 'retry', undefined].entries()) {
      await group.until(() => group.eventsOf('message-parked').length > round);
      await returnFrom(group, 'dlq', undefined, { to, accept: ['new-keys'] });
    }
    await group.until(() => group.eventsOf('message-parked').length === 4);
  });
  expect(seen.map(({ sourceTimestamp }) => sourceTimestamp)).toEqual(Array(7).fill(published));
  expect(seen.filter(({ timestamp }) => timestamp === published)).toHaveLength(1);
});

test('an event that has only copied the headers of a replay has its own timestamp', async () => {
  const group = new SimulatedGroup(1, { topics });
  const seen: (number | undefined)[] = [];
  await group.play(async () => {
    const origin = { 'parked-topic': 'payments', 'parked-partition': '0', 'parked-timestamp': String(published) };
    await group.send(['one'], 0, { topic: 'dlq', headers: origin });
    await returnFrom(group, 'dlq');
    const { value, headers } = (await recordsIn(group))[0]!;
    const producer = await group.producer();
    const copy = { topic: 'payments', value, headers, timestamp: 7 };
    for (const change of [{ key: 'other' }, { value: 'other' }, { topic: 'invoices' }])
      await producer.send(forwarded({ ...copy, ...change }));
    await producer.send({ ...copy, headers: { 'delayed-timestamp': '1' } });
    await producer.send({ ...copy, headers: {} });
    await group.consume({ topics: ['payments', 'invoices'], handle: (each) => void seen.push(each.sourceTimestamp) });
    await group.until(() => seen.length === 6);
  });
  expect(seen.filter((each) => each !== 7)).toEqual([published]);
});

test('a replay that is too large loses its first timestamp before it loses its group', async () => {
  const outcomes = new Set<string>();
  for (let size = 700; size <= 900; size += 25) {
    const group = new SimulatedGroup(1, { topics: { payments: { configs: { 'max.message.bytes': 1_080 } }, dlq: {} } });
    await group.play(async () => {
      await group.send(['x'.repeat(size)]);
      await group.consume({
        handle: () => Promise.reject(new Error('no')),
        onFailure: retryThenDeadLetter({ attempts: 1, producer: await group.producer(), topic: 'dlq' }),
      });
      await group.until(() => group.committed() === 1);
      await returnFrom(group, 'dlq');
      const { headers } = (await recordsIn(group))[1]!;
      outcomes.add(['timestamp', 'replay-for'].filter((name) => headers.get(`sendonce-${name}`)).join());
    });
  }
  expect([...outcomes]).toEqual(['timestamp,replay-for', 'replay-for', '']);
});
