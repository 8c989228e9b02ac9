import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { attachPermit, type SendPermit } from '../partition/send-permit.ts';
import {
  acknowledgeAll,
  type Bench,
  bench,
  benchWithOpenGate,
  inFlight,
  nextRequest,
  send,
} from '../testkit/producer.testkit.ts';

/** Sends records under one permit, as an outbox's relay does. */
function relayOn({ producer }: Bench) {
  const { signal } = new AbortController();
  const relay = {
    verdict: 'send' as ReturnType<SendPermit['verdict']>,
    send: (value: string) => watch(producer.send({ topic: 'payments', partition: 0, value }, { signal })),
  };
  attachPermit(signal, { verdict: () => relay.verdict });
  return relay;
}

describe('C21: a relay’s record', () => {
  test('is not sent once the relay has lost its lease, and leaves no gap in the sequence numbers', async () => {
    const b = await benchWithOpenGate();
    const relay = relayOn(b);
    const stale = relay.send('old copy');
    relay.verdict = 'withdraw';
    await b.runtime.advance(1);
    expect(stale.error).toMatchObject({ code: 'WITHDRAWN', deliveryStatus: 'not-stored' });
    const { request } = await inFlight(b, 'direct');
    expect(request.batch).toMatchObject({ values: ['direct'], epoch: 0, baseSequence: 1 });
  });

  test('waits while the lease is in doubt, and is sent once it has been renewed', async () => {
    const b = await benchWithOpenGate();
    const relay = relayOn(b);
    const log = acknowledgeAll(b);
    relay.verdict = 'wait';
    relay.send('row');
    await b.runtime.advance(1_000);
    expect(log).toEqual([]);
    relay.verdict = 'send';
    await b.runtime.advance(100);
    expect(log).toEqual(['row']);
  });

  test('keeps its sequence numbers while its retry is suspended, so the broker can recognise it', async () => {
    const b = await benchWithOpenGate();
    const relay = relayOn(b);
    const row = relay.send('row');
    const first = await nextRequest(b);
    relay.verdict = 'suspend';
    first.lose();
    await b.runtime.advance(2_000);
    expect(b.transport.requests).toEqual([]);
    relay.verdict = 'send';
    const retry = await nextRequest(b);
    expect(retry.batch).toEqual(first.batch);
    retry.respond();
    await b.runtime.settle();
    expect(row.value).toMatchObject({ partition: 0 });
  });

  test('is not retried after a withdrawal, and the next record is not taken for its retry', async () => {
    const b = await benchWithOpenGate();
    const relay = relayOn(b);
    const stale = relay.send('old copy');
    const first = await nextRequest(b);
    relay.verdict = 'withdraw';
    first.lose();
    await b.runtime.advance(2_000);
    expect(stale.error).toMatchObject({ code: 'WITHDRAWN', deliveryStatus: 'unknown' });
    relay.verdict = 'send';
    relay.send('row');
    const { producerId } = first.batch;
    expect((await nextRequest(b)).batch).toMatchObject({ values: ['row'], producerId, epoch: 1, baseSequence: 0 });
  });

  test('is withdrawn too if it has waited for the topic’s metadata', async () => {
    const b = await bench();
    const relay = relayOn(b);
    const log = acknowledgeAll(b);
    const stale = relay.send('old copy');
    send(b, 'direct');
    relay.verdict = 'withdraw';
    await b.runtime.advance(1);
    expect([stale.error, log]).toMatchObject([{ code: 'WITHDRAWN' }, ['direct']]);
  });
});

describe('C21: the application’s records that alternate with a relay’s', () => {
  test('share a batch while the broker is busy, and are sent although the relay’s are withdrawn', async () => {
    const b = await bench();
    const relay = relayOn(b);
    const { request } = await inFlight(b, 'first');
    for (const index of [1, 2, 3]) {
      send(b, `direct ${index}`);
      relay.send(`row ${index}`);
    }
    relay.verdict = 'withdraw';
    request.respond();
    await b.runtime.advance(1_000);
    expect(b.transport.take().map(({ batch }) => batch.values)).toEqual([['direct 1', 'direct 2', 'direct 3']]);
  });

  test('are each sent once and in order, as are the relay’s, when their batches fill up', async () => {
    const b = await bench({ batchSize: 512 });
    const relay = relayOn(b);
    const { request } = await inFlight(b, 'first');
    const log = acknowledgeAll(b);
    const [direct, rows] = ['direct', 'row'].map((name) => Array.from({ length: 100 }, (_, at) => `${name} ${at}`));
    for (const [at, value] of direct!.entries()) {
      send(b, value);
      relay.send(rows![at]!);
    }
    request.respond();
    await b.runtime.advance(1_000);
    expect(log.filter((value) => value.startsWith('direct'))).toEqual(direct);
    expect(log.filter((value) => value.startsWith('row'))).toEqual(rows);
  });

  test('go into new batches after the open ones have timed out', async () => {
    const b = await bench({ deliveryTimeoutMs: 2_000, requestTimeoutMs: 1_000 });
    const relay = relayOn(b);
    const { request } = await inFlight(b, 'unanswered');
    relay.verdict = 'wait';
    const expired = [send(b, 'expired'), relay.send('expired row')];
    await b.runtime.advance(2_100);
    expect(expired.map(({ error }) => error)).toMatchObject([
      { code: 'DELIVERY_TIMEOUT' },
      { code: 'DELIVERY_TIMEOUT' },
    ]);
    relay.verdict = 'send';
    relay.send('row');
    send(b, 'direct');
    request.lose();
    const log = acknowledgeAll(b);
    await b.runtime.advance(1_000);
    expect(log.sort()).toEqual(['direct', 'row']);
  });
});

test('C21: a request that is on its way is reset, but only once until its broker has responded in time', async () => {
  const b = await benchWithOpenGate();
  const relay = relayOn(b);
  async function isResetWhen(verdict: typeof relay.verdict): Promise<boolean> {
    relay.verdict = 'send';
    relay.send('row');
    const sent = await nextRequest(b);
    let isReset = false;
    sent.request.beforeWrite!(() => {
      isReset = true;
      sent.lose();
    });
    relay.verdict = verdict;
    await b.runtime.advance(500);
    sent.respond();
    await b.runtime.advance(500);
    return isReset;
  }
  const resets: boolean[] = [];
  for (const verdict of ['withdraw', 'withdraw', 'send', 'withdraw'] as const) resets.push(await isResetWhen(verdict));
  expect(resets).toEqual([true, false, false, true]);
});

test('C21: a second relay’s record joins neither the application’s batch nor the first relay’s', async () => {
  const b = await bench();
  const [first, second] = [relayOn(b), relayOn(b)];
  const { request } = await inFlight(b, 'busy');
  send(b, 'direct');
  first.send('row');
  second.send('old copy');
  second.verdict = 'withdraw';
  request.respond();
  const log = acknowledgeAll(b);
  await b.runtime.advance(1_000);
  expect(log).toEqual(['direct', 'row']);
});
