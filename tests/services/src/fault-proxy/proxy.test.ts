import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { startFaultProxy } from './proxy.ts';

const frameBytes = 12;

function request(correlationId: number): Buffer {
  const frame = Buffer.alloc(frameBytes);
  frame.writeInt32BE(8, 0);
  frame.writeInt32BE(correlationId, 8);
  return frame;
}

test('what lies on a connection that stands still arrives when it moves again, although the client has reset it', async () => {
  const received: number[] = [];
  let next = Promise.withResolvers<void>();
  const ended = Promise.withResolvers<void>();
  const broker = createServer((socket) => {
    socket.on('data', (bytes: Buffer) => {
      for (let at = 0; at < bytes.length; at += frameBytes) received.push(bytes.readInt32BE(at + 8));
      next.resolve();
    });
    socket.on('end', ended.resolve);
    socket.on('error', () => {}); // the proxy resets what is open when it ends
  });
  await once(broker.listen(0, '127.0.0.1'), 'listening');
  await using proxy = await startFaultProxy({ brokers: 1 });
  proxy.leadTo([(broker.address() as AddressInfo).port]);
  const client = connect(proxy.ports[0]!, '127.0.0.1');
  client.write(request(1));
  await next.promise;

  const stalled = proxy.stallConnections(1);
  await new Promise((resolve) => client.write(Buffer.concat([request(2), request(3)]), resolve));
  client.resetAndDestroy();
  next = Promise.withResolvers();
  const another = connect(proxy.ports[0]!, '127.0.0.1');
  another.write(request(4));
  await next.promise;
  expect(received, 'a new connection works').toEqual([1, 4]);
  expect(stalled.abandonedRequests).toBe(2);
  stalled.release();
  await ended.promise;
  expect(received).toEqual([1, 4, 2, 3]);
  another.destroy();
  broker.close();
});

test('a process exits although its proxy has stopped just as a client closed its connection', () => {
  const program = `
    import { once } from 'node:events';
    import { connect, createServer } from 'node:net';
    import { startFaultProxy } from '${import.meta.resolve('./proxy.ts')}';
    const broker = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
    await once(broker, 'listening');
    const proxy = await startFaultProxy({ brokers: 1 });
    proxy.leadTo([broker.address().port]);
    const client = connect(proxy.ports[0], '127.0.0.1').on('error', () => {});
    await once(broker, 'connection');
    // Node ends a socket whose peer has ended, and the proxy stops while that shutdown is pending.
    const { _final } = Object.getPrototypeOf(client);
    Object.getPrototypeOf(client)._final = function (done) {
      _final.call(this, done);
      process.nextTick(() => proxy.stop().then(() => broker.close()));
    };
    client.destroy();
    process.on('exit', () => console.log('exiting'));`;
  const options = { encoding: 'utf8', timeout: 20_000, killSignal: 'SIGKILL' } as const;
  expect(execFileSync(process.execPath, ['--input-type=module', '--eval', program], options)).toBe('exiting\n');
});
