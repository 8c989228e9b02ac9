/** How long a function that ignores its signal is awaited, and what is reported when a second request starts beside it. */
import { untilWith } from '@sendonce/test-services/until';
import { describe, expect, it, vi } from 'vitest';
import { CallClock, callRuntime } from '../testkit/call-clock.testkit.ts';
import { billing, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const until = untilWith({ timeoutMs: 15_000 });

describe.each([
  ['Postgres', { postgres: db }],
  ['no database', {}],
])('with %s, a function that ignores its signal', (_, clientOptions) => {
  /** Resolves once each partition's first request is running. Those end with `response`, and later ones succeed at once. */
  async function serve(callOptions = {}, options = {}, partitions = [0]) {
    const service = await start(clientOptions);
    const { sendonce, logs } = service;
    const clock = new CallClock();
    const response = Promise.withResolvers();
    const work = vi.fn(() => (work.mock.calls.length > partitions.length ? 'second' : response.promise));
    const booked = [];
    const handle = vi.fn(async (_, { call }) => booked.push(await clock.run(() => call('sms', work, callOptions))));
    const consumer = await sendonce.consume({ ...billing, runtime: callRuntime, handle, ...options });
    await sendonce.publish(
      partitions.map((partition) => ({ ...order('a'), partition, idempotencyKey: `placed-${partition}` })),
    );
    await until(() => expect(work).toHaveBeenCalledTimes(partitions.length));
    const overlaps = () => logs.filter(({ code }) => code === 'SENDONCE_CALL_OVERLAP').map(({ message }) => message);
    const outcome = () => sendonce.idle().then(() => [booked, work.mock.calls.length, overlaps().length]);
    return { ...service, consumer, clock, response, work, handle, overlaps, outcome };
  }

  it('is awaited for five minutes, and health() and the log name it', async () => {
    const { sendonce, logs, clock, response, work, outcome } = await serve();
    await clock.pass(299_999);
    expect(work.mock.calls[0][0].signal.reason).toMatchObject({ code: 'CALL_TIMEOUT' });
    expect(logs.filter(({ message }) => /"sms".*5 minutes/.test(message))).toMatchObject([{ level: 'info' }]);
    if (clientOptions.postgres)
      await until(() =>
        expect(JSON.stringify(sendonce.health())).toContain('sms\\" has not returned, and ignores its signal'),
      );
    response.resolve('first');
    expect(await outcome()).toEqual([['first'], 1, 0]);
  });

  it.each([
    [undefined, 300_000],
    [30_000, 32_000],
  ])(
    'is left running with timeoutMs %s after %i ms, and the second request is reported',
    async (timeoutMs, limitMs) => {
      const { clock, work, overlaps, outcome } = await serve({ timeoutMs });
      await clock.pass(Number.POSITIVE_INFINITY);
      expect([clock.nowMs, await outcome()]).toEqual([limitMs, [['second'], 2, 1]]);
      expect(overlaps()[0]).toMatch(new RegExp(`"sms".*${work.mock.calls[0][0].idempotencyKey}`));
    },
  );

  it('is not reported if it has failed before the second request', async () => {
    const { clock, response, outcome } = await serve();
    await clock.pass(60_000);
    response.reject(new Error('socket hang up'));
    expect(await outcome()).toEqual([['second'], 2, 0]);
  });

  it('leaves no timer behind after close()', async () => {
    const { consumer, clock } = await serve();
    await clock.pass(60_000);
    await consumer.close({ timeoutMs: 10 });
    await until(() => expect(clock.timers.size).toBe(0));
  });

  describe('whose partition goes to another member and comes back', () => {
    async function serveAndRebalance() {
      const group = { groupProtocol: 'classic', heartbeatIntervalMs: 20, drainTimeoutMs: 10 };
      const service = await serve({}, group, [0, 1, 2]);
      const { kafka, clock, handle } = service;
      await clock.pass(60_000);
      const idle = vi.fn(() => new Promise(() => {}));
      const { sendonce } = await start({ kafka });
      const other = await sendonce.consume({ ...billing, ...group, handle: idle });
      await until(() => expect(idle).toHaveBeenCalled());
      await other.close();
      await until(() => expect([handle.mock.calls.length, clock.timers.size]).toEqual([4, 3]));
      return service;
    }

    it('is awaited by the next run', async () => {
      const { response, outcome } = await serveAndRebalance();
      response.resolve('first');
      expect(await outcome()).toEqual([['first', 'first', 'first'], 3, 0]);
    });

    it('gets no more time', async () => {
      const { clock, outcome } = await serveAndRebalance();
      await clock.pass(240_000);
      expect(await outcome()).toEqual([['second', 'second', 'second'], 6, 3]);
    });
  });
});
