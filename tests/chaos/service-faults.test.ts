import { createServer, type Server } from 'node:net';
import { pickPorts } from '@sendonce/test-services';
import { expect, onTestFinished, test, vi } from 'vitest';
import { restartBroker, startDatabase } from './service-faults.ts';

const late = new Error('It was not ready in time.');

/** Sends an empty response to every request. */
function brokerOf(): Server {
  const server = createServer((socket) => socket.once('data', () => socket.end(Buffer.from([0, 0, 0, 4, 0, 0, 0, 1]))));
  onTestFinished(() => void server.close());
  return server;
}

test('a broker that exceeds its start timeout is waited for until it responds', async () => {
  const [port] = await pickPorts(1);
  let probes = 0;
  const kafka = {
    restart: () => Promise.reject(late),
    brokerPort: () => port!,
    // Called after each probe that got no response.
    state: () => {
      if (++probes === 2) brokerOf().listen(port, '127.0.0.1');
      return 'running' as const;
    },
  };
  await restartBroker(kafka, 1);
  expect(probes).toBeGreaterThanOrEqual(2);
});

test('a broker that has ended is not waited for', async () => {
  const [port] = await pickPorts(1);
  const kafka = { restart: () => Promise.reject(late), brokerPort: () => port!, state: () => 'stopped' as const };
  await expect(restartBroker(kafka, 1)).rejects.toBe(late);
});

test('a database that did not start in time is started again, and not for ever', async () => {
  const start = vi.fn<() => Promise<void>>().mockRejectedValueOnce(late).mockResolvedValue();
  await startDatabase({ start });
  expect(start).toHaveBeenCalledTimes(2);
  await expect(startDatabase({ start: () => Promise.reject(late) })).rejects.toBe(late);
});
