import dns, { type LookupAddress } from 'node:dns';
import { once } from 'node:events';
import {
  type AddressInfo,
  createServer,
  getDefaultAutoSelectFamily,
  type Socket,
  setDefaultAutoSelectFamily,
} from 'node:net';
import { forward } from '@sendonce/test-services/tcp-proxy';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type AddressChoice, AddressRotation } from './address-rotation.ts';
import { createKafkaTransport } from './kafka-transport.ts';

const found = (ips: readonly string[]): LookupAddress[] =>
  ips.map((address) => ({ address, family: address.includes(':') ? 6 : 4 }));

function resolveTo(ips: readonly string[]): void {
  const lookup = (_: string, { all }: { all?: boolean }, done: (...result: unknown[]) => void) =>
    process.nextTick(done, null, ...(all ? [found(ips)] : [ips[0], found(ips)[0]!.family]));
  const spy = vi.spyOn(dns, 'lookup').mockImplementation(lookup as never);
  onTestFinished(() => spy.mockRestore());
}

const faults = {
  closes: (socket: Socket) => socket.destroy(),
  'responds in HTTP': (socket: Socket) => socket.resume().end('HTTP/1.1 503 Service Unavailable\r\n\r\n'),
};

let names = 0;

/** Two addresses listen on one port, and lead to a broker unless they are `broken`. */
async function start(fault: (socket: Socket) => void = faults.closes, users?: Record<string, string>) {
  const inner = await createMemoryCluster().listen({ users });
  const state = { broken: '127.0.0.2', seen: [] as unknown[] };
  const serve = (socket: Socket): void => {
    state.seen.push(socket.on('error', () => {}).localAddress);
    if (socket.localAddress === state.broken) fault(socket);
    else forward(socket, inner.brokers[0]!);
  };
  const [one, two] = [createServer(serve), createServer(serve)];
  await once(one.listen(0, '127.0.0.1'), 'listening');
  const { port } = one.address() as AddressInfo;
  await once(two.listen(port, '127.0.0.2'), 'listening');
  onTestFinished(async () => {
    one.close();
    two.close();
    await inner.close();
  });
  const brokers = `kafka-${names++}.test:${port}`;
  /** Each attempt has a new transport, as when a start is repeated. */
  const connects = async (password?: string): Promise<boolean> => {
    const sasl = password === undefined ? undefined : ({ mechanism: 'plain', username: 'shop', password } as const);
    const transport = createKafkaTransport({ brokers, sasl, unencryptedCredentialsTo: ['*'] });
    const isConnected = await transport.connect().then(
      () => true,
      () => false,
    );
    await transport.close();
    return isConnected;
  };
  return { state, connects };
}

// Only Linux has the loopback address 127.0.0.2 by default.
const onLinux = test.runIf(process.platform === 'linux');

onLinux.for(Object.entries(faults))(
  'when the server at one IP address of a host name %s, later connections use the next IP address for as long as that one works',
  async ([, fault]) => {
    const { state, connects } = await start(fault);
    resolveTo(['127.0.0.2', '127.0.0.1']);
    expect([await connects(), await connects(), await connects()]).toEqual([false, true, true]);
    state.broken = '127.0.0.1';
    expect([await connects(), await connects(), await connects()]).toEqual([false, true, true]);
    expect(state.seen).toEqual(['127.0.0.2', '127.0.0.1', '127.0.0.1', '127.0.0.1', '127.0.0.2', '127.0.0.2']);
  },
);

onLinux('a rejected SASL login does not make the transport switch to another address of the host', async () => {
  const { connects } = await start(faults.closes, { shop: 'right' });
  resolveTo(['127.0.0.1', '127.0.0.2']);
  expect([await connects('wrong'), await connects('right')]).toEqual([false, true]);
});

onLinux('a host’s IPv4 and IPv6 addresses that refuse connections are skipped within one attempt', async () => {
  const { connects } = await start();
  resolveTo(['::1', '127.0.0.2', '127.0.0.3', '127.0.0.1']);
  expect([await connects(), await connects(), await connects()]).toEqual([false, true, true]);
});

onLinux('a failed connection moves on to the host’s next address even when autoSelectFamily is off', async () => {
  const { connects } = await start();
  const before = getDefaultAutoSelectFamily();
  onTestFinished(() => setDefaultAutoSelectFamily(before));
  setDefaultAutoSelectFamily(false);
  resolveTo(['127.0.0.3', '127.0.0.2', '127.0.0.1']);
  expect([await connects(), await connects(), await connects()]).toEqual([false, false, true]);
});

function fail(turns: AddressRotation, name: string, ...ips: string[]): void {
  const turn = turns.begin(name);
  for (const ip of ips) turn.tried(ip);
  turn.accepted();
  turn.failed();
}

const orderOf = (turns: AddressRotation, name: string, ips: string[]): string[] =>
  (turns.begin(name).order?.(found(ips)) ?? found(ips)).map(({ address }) => address);

test('the transport tries a host’s untried IP addresses first, and then the failed ones, oldest failure first', () => {
  const turns = new AddressRotation();
  for (const ip of ['a', 'b', 'c', 'a']) fail(turns, 'kafka', ip);
  expect(orderOf(turns, 'kafka', ['a', 'c', 'new', 'b'])).toEqual(['new', 'b', 'c', 'a']);
});

test('the transport does not count a failed connection against an IP address if a concurrent connection to that address succeeded', () => {
  const turns = new AddressRotation();
  const [spare, winner] = [turns.begin('kafka'), turns.begin('kafka')];
  spare.tried('a');
  winner.tried('a');
  winner.worked();
  spare.failed();
  expect(orderOf(turns, 'kafka', ['a', 'b'])).toEqual(['a', 'b']);
});

test('the transport keeps a host’s slow but working IP address last in the list, because Node gives the last address the most time to connect', () => {
  const turns = new AddressRotation();
  const ips = ['unreachable', 'slow'];
  const tryAll = (): AddressChoice => {
    const turn = turns.begin('kafka');
    for (const ip of orderOf(turns, 'kafka', ips)) turn.tried(ip);
    return turn;
  };
  fail(turns, 'kafka', ...ips);
  tryAll().worked();
  expect(orderOf(turns, 'kafka', ips)).toEqual(ips);
  fail(turns, 'kafka', 'unreachable');
  tryAll().failed();
  expect(orderOf(turns, 'kafka', ips)).toEqual(ips);
});

test('the transport forgets that an IP address has failed once a connection to that address succeeds', () => {
  const turns = new AddressRotation();
  fail(turns, 'kafka', 'good');
  const turn = turns.begin('kafka');
  for (const ip of ['unreachable', 'good']) turn.tried(ip);
  turn.worked();
  expect(turns.begin('kafka').order).toBeNull();
});

test('the transport remembers a limited number of failed IP addresses, and forgets the oldest host names and addresses first', () => {
  const turns = new AddressRotation();
  fail(turns, 'old', 'a');
  for (let i = 0; i < 1_000; i++) fail(turns, `name-${i}`, 'a');
  expect(orderOf(turns, 'old', ['a', 'b'])).toEqual(['a', 'b']);
  for (let i = 0; i <= 100; i++) fail(turns, 'kafka', `ip-${i}`);
  expect(orderOf(turns, 'kafka', ['ip-1', 'ip-0', 'new'])).toEqual(['ip-0', 'new', 'ip-1']);
});
