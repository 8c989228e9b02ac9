/** A group that reads dead letters sees each of an event's error codes once, however often the event is replayed. */
import { describe, expect, it } from 'vitest';
import { UnprocessableError } from '../index.ts';
import { usePayouts } from '../testkit/payouts.testkit.ts';

const start = usePayouts();
const codeOf = ({ headers }) => String(headers.get('parked-error-code') ?? 'none');

/** Has an event fail with each code in turn. Returns the codes that the reader sees. */
async function seenOf(service, codes, reader = {}, event = {}) {
  const left = [...codes];
  const seen: string[] = [];
  await service.consume({ handle: () => Promise.reject(new UnprocessableError('Failed.', { code: left.shift() })) });
  const handle = (letter) => void seen.push(codeOf(letter));
  await service.consume({
    groupId: 'refunds',
    topics: ['payouts.dlq'],
    deadLetterTopic: 'refunds.dlq',
    handle,
    ...reader,
  });
  await service.deliver('p1', event);
  for (const _ of codes.slice(1)) await service.replay();
  expect(left).toEqual([]);
  return seen;
}

describe.each(['Postgres', 'Redis'])('on %s', (store) => {
  it('each code is seen once', async () => {
    const codes = ['BUG', 'BUG', 'REFUSED', 'REFUSED', 'BUG', 'CLOSED', 'REFUSED'];
    expect(await seenOf(await start(store), codes)).toEqual(['BUG', 'REFUSED', 'CLOSED']);
  });
});

it('codes that are too long for a key are still told apart', async () => {
  const [one, other] = ['A', 'B'].map((last) => 'X'.repeat(900) + last);
  expect(await seenOf(await start('Postgres'), ['BUG', one, other, one])).toEqual(['BUG', one, other]);
});

it.each([
  ['originalTopics', { originalTopics: { 'payouts.dlq': { header: 'parked-topic' } } }],
  ["scope: 'namespace'", { scope: 'namespace' }],
])('with %s, a dead letter keeps its event’s key', async (_, dedup) => {
  expect(await seenOf(await start('Redis'), ['BUG', 'REFUSED'], { dedup })).toEqual(['BUG']);
});

it('an event that was replayed without the header, as by 0.12.0, never gets a second key', async () => {
  const service = await start('Redis');
  const headers = { 'returned-times': '1', 'sendonce-positions': '' };
  const left = ['BUG', 'REFUSED'];
  await service.consume({ handle: () => Promise.reject(new UnprocessableError('Failed.', { code: left.shift() })) });
  await service.sendonce.producer.send({ topic: 'payouts', value: 'p1', headers });
  await service.idle();
  await service.replay();
  const { headers: replayed } = service.kafka.records('payouts').at(-1);
  expect([replayed['returned-times'], replayed['sendonce-first-code']]).toEqual(['2', undefined]);
});

it.each([[{}], [{ retryDelaysMs: [1] }]])(
  'with %j, a reader that fails on a later code gets it again from its own replay',
  async (options) => {
    const service = await start('Redis');
    const callKeys: string[] = [];
    let hasBug = true;
    let refunds = 0;
    const handle = async (letter, { call }) => {
      if (codeOf(letter) === 'BUG') return;
      await call('refund', ({ idempotencyKey }) => callKeys.push(idempotencyKey));
      if (hasBug) throw new Error('a bug');
      refunds++;
    };
    await seenOf(service, ['BUG', 'REFUSED'], { handle, ...('retryDelaysMs' in options ? options : { attempts: 1 }) });
    hasBug = false;
    await service.replay('refunds.dlq');
    expect([refunds, callKeys.length]).toEqual([1, 1]);
  },
);

it('an event that a handler publishes with a replay’s headers does not inherit the first code', async () => {
  const service = await start('Redis');
  await service.consume({
    handle({ headers }, { publish }) {
      if (headers.get('sendonce-first-code') === undefined) throw new UnprocessableError('Failed.', { code: 'BUG' });
      return publish({ topic: 'ledger', value: 'booked', headers: [...headers] });
    },
  });
  await service.deliver();
  await service.replay();
  expect(service.kafka.records('ledger').map(({ headers }) => Object.keys(headers))).toEqual([
    expect.not.arrayContaining(['sendonce-first-code']),
  ]);
});
