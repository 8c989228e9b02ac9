import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';

async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), 'close');
  return port;
}

async function isFree(port: number): Promise<boolean> {
  const probe = createServer().listen(port, '127.0.0.1');
  return once(probe, 'listening').then(
    () => once(probe.close(), 'close').then(() => true),
    () => false,
  );
}

/** Starts a server on the port that it had last time, or on a new one if that is taken or is 0. */
export async function onPort<T>(remembered: number, start: (port: number) => Promise<T>): Promise<[T, port: number]> {
  let port = remembered !== 0 && (await isFree(remembered)) ? remembered : await freePort();
  for (let attempt = 1; ; attempt++) {
    try {
      return [await start(port), port];
    } catch (error) {
      // Another process may have taken the port since the probe.
      if (attempt === 3 || (await isFree(port))) throw error;
      port = await freePort();
    }
  }
}
