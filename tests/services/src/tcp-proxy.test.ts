import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startTcpProxy, type TcpProxy } from './tcp-proxy.ts';
import { until } from './until.testkit.ts';

function closedAfterTest(socket: Socket): Socket {
  onTestFinished(() => void socket.destroy());
  return socket.on('error', () => {});
}

const dial = ({ port }: TcpProxy): Socket => closedAfterTest(connect(port, '127.0.0.1'));
const nextChunk = async (socket: Socket): Promise<string> => String(await once(socket, 'data'));

async function startServer() {
  const listener = createServer();
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void listener.close());
  const accept = async (): Promise<Socket> => closedAfterTest((await once(listener, 'connection'))[0]);
  return { port: (listener.address() as AddressInfo).port, accept };
}

/** Returns the two ends of one connection through a proxy. */
async function startLinked() {
  const { port, accept } = await startServer();
  const proxy = await startTcpProxy(port);
  onTestFinished(proxy.close);
  return { proxy, client: dial(proxy), server: await accept(), link: proxy.links[0]! };
}

const directions = [
  ['client', 'server'],
  ['server', 'client'],
] as const;

test.each(directions)('the %s waits for a slow %s, which gets every byte and then the close', async (from, to) => {
  const ends = await startLinked();
  const bytes = randomBytes(32 * 1024 * 1024);
  ends[from].end(bytes);
  await until(() => ends.link[from].isPaused());
  expect((await buffer(ends[to])).equals(bytes)).toBe(true);
});

test.each(directions)('a reset by the %s closes the connection of the %s', async (from, to) => {
  const ends = await startLinked();
  ends.client.write('a');
  await nextChunk(ends.server);
  ends[from].resetAndDestroy();
  expect(await text(ends[to])).toBe('');
});

test.each(directions)('a silenced link passes on neither bytes nor the close of the %s to the %s', async (from, to) => {
  const ends = await startLinked();
  ends.link.silence();
  ends[from].end('lost');
  await once(ends.link[from], 'close');
  ends.link[to].end('still open');
  expect(await text(ends[to])).toBe('still open');
});

test('onLink can change the first request and lose its response', async () => {
  const { port, accept } = await startServer();
  await using proxy = await startTcpProxy(port, {
    onLink(link) {
      link.onRequest = (bytes) => link.server.write(`${bytes}!`);
      link.onResponse = link.cut;
    },
  });
  const client = dial(proxy);
  client.write('request');
  const server = await accept();
  expect(await nextChunk(server)).toBe('request!');
  server.write('response');
  expect(await Promise.all([text(client), text(server)])).toEqual(['', '']);
});

test('the server sees no refused connection, and a held one only once it is admitted', async () => {
  const { port, accept } = await startServer();
  const admission = Promise.withResolvers<boolean>();
  const admit = vi.fn(() => admission.promise).mockResolvedValueOnce(false);
  await using proxy = await startTcpProxy(port, { admit });
  expect(await text(dial(proxy))).toBe('');
  dial(proxy).write('early');
  await until(() => expect(admit).toHaveBeenCalledTimes(2));
  expect(proxy.links).toEqual([]);
  admission.resolve(true);
  expect(await nextChunk(await accept())).toBe('early');
});

test('close() ends silenced and held connections, and a later admission opens none', async () => {
  const { port, accept } = await startServer();
  const admission = Promise.withResolvers<boolean>();
  const admit = vi.fn(() => admission.promise).mockResolvedValueOnce(true);
  await using proxy = await startTcpProxy(port, { admit, onLink: (link) => link.silence() });
  const received = [dial(proxy), await accept(), dial(proxy)].map(text);
  await until(() => expect(admit).toHaveBeenCalledTimes(2));
  await proxy.close();
  admission.resolve(true);
  expect(await Promise.all(received)).toEqual(['', '', '']);
  expect(proxy.links).toHaveLength(1);
});

test('each connection goes to the current target, and url keeps all of it but the address', async () => {
  let target = '';
  await using proxy = await startTcpProxy(() => target);
  for (const form of ['127.0.0.1:PORT', 'postgres://shop@127.0.0.1:PORT/orders?ssl=false']) {
    const { port, accept } = await startServer();
    target = form.replace('PORT', String(port));
    dial(proxy).write(form);
    expect(await nextChunk(await accept())).toBe(form);
  }
  expect(proxy.url).toBe(`postgres://shop@127.0.0.1:${proxy.port}/orders?ssl=false`);
});
