import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { withTimeout } from '@sendonce/postgres';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Deadlines } from './deadlines.ts';
import { LeaseKeeper } from './lease-keeper.ts';
import type { LeaseClaim } from './lease-operations.ts';

/** Resolves in the event loop turn in which a response has reached the socket but is still unread. `read` resolves once it is read. */
async function responseInSocket(): Promise<{ readonly read: Promise<unknown> }> {
  const onResponse = Promise.withResolvers<void>();
  const server = createServer((socket) =>
    socket.once('data', () => {
      socket.end('response');
      onResponse.resolve();
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const read = once(socket, 'data').finally(() => server.close());
  socket.write('question');
  await onResponse.promise;
  return { read };
}

function blockEventLoop(ms: number): void {
  const untilMs = Date.now() + ms;
  while (Date.now() <= untilMs);
}

test('D6: a store request does not time out if its response arrived while the event loop was blocked', async () => {
  const { read } = await responseInSocket();
  const commit = withTimeout(read, 1, 'a commit');
  blockEventLoop(5);
  await expect(commit).resolves.toBeDefined();
});

test('D4: a consumer keeps its lease if the response to its renewal arrived while the event loop was blocked', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const leaseMs = 90;
  const ended = Promise.withResolvers<'renewed again' | 'lost'>();
  let renewals = 0;
  const renew = async (): Promise<boolean[]> => {
    if (++renewals > 1) ended.resolve('renewed again');
    else {
      const { read } = await responseInSocket();
      blockEventLoop(leaseMs / 3);
      // Moves the clock past the end of the original lease, but not past the end of the renewed one.
      vi.advanceTimersByTime(75);
      await read;
    }
    return [true];
  };
  const claim = { key: Buffer.from('a'), fence: 1, group: {} } as LeaseClaim;
  const settings = { leaseMs, hooks: { onLeaseLost: () => ended.resolve('lost') } };
  const keeper = new LeaseKeeper(
    { renew, renewals: new Deadlines({ keepsAlive: false }) } as never,
    settings as never,
    [claim],
    performance.now(),
  );
  vi.advanceTimersByTime(30);
  expect(await ended.promise).toBe('renewed again');
  keeper.stop();
});
