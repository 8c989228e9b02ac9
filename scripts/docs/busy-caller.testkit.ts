/** Starts a service of the manual as a process, and stops it while callers hold connections. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { Agent, type ClientRequest, request } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { pickPorts } from '@sendonce/test-services';
import { type TestContext, vi } from 'vitest';
import { slowMs } from './run-example.testkit.ts';

const host = '127.0.0.1';
const patiently = { timeout: slowMs, interval: 100 };
/** A service that serves this many requests after SIGTERM would go on for ever. */
const maxLaterRequests = 5;

export interface Service {
  readonly port: number;
  readonly terminate: (signal: NodeJS.Signals) => void;
  readonly exited: Promise<{ readonly status: number | string | null; readonly stderr: string }>;
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, host);
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

export async function startService(
  args: readonly string[],
  { cwd, env }: { readonly cwd: string; readonly env: NodeJS.ProcessEnv },
  { onTestFinished }: TestContext,
): Promise<Service> {
  const port = (await pickPorts(1))[0]!;
  const { promise: exited, resolve } = Promise.withResolvers<Awaited<Service['exited']>>();
  const child = execFile(process.execPath, args, { cwd, env: { ...env, PORT: String(port) } }, (_, __, stderr) =>
    resolve({ status: child.exitCode ?? child.signalCode, stderr }),
  );
  onTestFinished(() => void child.kill('SIGKILL'));
  const early = await Promise.race([exited, vi.waitUntil(() => isListening(port), patiently)]);
  if (early !== true) throw new Error(`The service has ended: ${JSON.stringify(early)}`);
  return { port, terminate: (signal) => child.kill(signal), exited };
}

/** Begins a POST to `/orders`, whose body the caller writes. */
export function beginOrder(port: number, agent: Agent | false = false): ClientRequest {
  const headers = {
    'content-type': 'application/json',
    'idempotency-key': crypto.randomUUID(),
    expect: '100-continue',
  };
  return request({ host, port, agent, headers, method: 'POST', path: '/orders' });
}

export async function statusOf(sent: ClientRequest): Promise<number> {
  const [response] = await once(sent, 'response');
  await text(response);
  return response.statusCode;
}

/**
 * Sends the signal while one caller has stalled in its headers, and another's request is running. The second caller then sends more requests
 * on its connection. Resolves to the statuses that it gets before the service refuses it.
 */
export async function terminateWhileBusy(
  { port, terminate }: Service,
  body: () => object,
  signal: NodeJS.Signals = 'SIGTERM',
): Promise<number[]> {
  const stalled = connect(port, host).on('error', () => {});
  await new Promise((resolve) => stalled.write('POST /orders HTTP/1.1\r\n', resolve));
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const running = beginOrder(port, agent);
  const first = statusOf(running);
  await once(running, 'continue');
  terminate(signal);
  await vi.waitUntil(async () => !(await isListening(port)), patiently);
  running.end(JSON.stringify(body()));

  const statuses = [await first];
  while (statuses.length <= maxLaterRequests) {
    const status = await statusOf(beginOrder(port, agent).end(JSON.stringify(body()))).catch(() => null);
    if (status === null) break;
    statuses.push(status);
  }
  return statuses;
}
