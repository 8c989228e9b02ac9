import { connect, Socket } from 'node:net';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { addressText } from './connection/connection-opener.ts';
import type { SocketFactory } from './dial.ts';
import { createKafkaTransport } from './kafka-transport.ts';
import { metadataReply, type ScriptedBroker, startScriptedBroker } from './testkit/scripted-broker.testkit.ts';

const outage = new Error('The discovery service returned 503.');
const hang = (): Promise<never> => new Promise(() => {});
const fail = (): Promise<never> => Promise.reject(outage);

/** Starts a broker whose metadata lists only itself. */
async function startBroker(): Promise<ScriptedBroker> {
  const broker = await startScriptedBroker();
  broker.onRequest = ({ reply }) => reply(metadataReply(broker));
  onTestFinished(async () => await broker[Symbol.asyncDispose]());
  return broker;
}

/** The transport's timers run only when the test advances `runtime`. */
async function start() {
  const [known, other] = [await startBroker(), await startBroker()];
  const runtime = createSimulatedRuntime({ seed: 1 });
  const brokers = vi.fn(async (): Promise<string> => addressText(known));
  const network = { known: 'up' as 'up' | 'down' | 'silent' };
  const socketFactory: SocketFactory = ({ host, port, onConnect }) => {
    if (port !== known.port || network.known === 'up') return connect({ host, port }, onConnect);
    if (network.known === 'silent') return new Socket();
    throw new Error('connection refused');
  };
  const transport = createKafkaTransport({ brokers, runtime, socketFactory });
  onTestFinished(() => transport.close());
  const reachedPort = async (): Promise<number> => (await transport.metadata([])).brokers[0]!.port;
  const connectAndLose = async (broker = known): Promise<void> => {
    await transport.connect();
    broker.onRequest = ({ socket }) => socket.destroy();
    await expect(reachedPort()).rejects.toMatchObject({ code: 'CONNECTION_LOST' });
    broker.onRequest = ({ reply }) => reply(metadataReply(broker));
    brokers.mockClear();
  };
  return { known, other, runtime, brokers, network, transport, reachedPort, connectAndLose };
}

describe('when the `brokers` function fails', () => {
  test.each([
    ['rejects', fail],
    ['returns no address', async () => ''],
    ['returns an invalid address', async () => 'kafka:port'],
  ])('the transport reconnects to a known broker (the function %s)', async (_, failure) => {
    const { known, brokers, transport, reachedPort, connectAndLose } = await start();
    await connectAndLose();
    brokers.mockImplementation(failure);
    expect(await reachedPort()).toBe(known.port);
    await expect(transport.connect()).resolves.toBeUndefined();
  });

  test('one warning says so while known brokers respond, without the error, and again after a recovery', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    const { known, brokers, reachedPort, connectAndLose } = await start();
    const counts: number[] = [];
    for (const result of [fail, fail, async () => addressText(known), fail]) {
      await connectAndLose();
      brokers.mockImplementation(result);
      await reachedPort();
      counts.push(warn.mock.calls.length);
    }
    expect(counts).toEqual([1, 1, 1, 2]);
    expect(warn).toHaveBeenLastCalledWith(
      expect.not.stringContaining('503'),
      expect.objectContaining({ code: 'SENDONCE_BROKERS_FUNCTION' }),
    );
  });

  test('silent known brokers delay the function’s error by only a second, and a retry uses its next result', async () => {
    const { other, runtime, brokers, network, reachedPort, connectAndLose } = await start();
    await connectAndLose();
    network.known = 'silent';
    brokers.mockImplementationOnce(fail).mockResolvedValue(addressText(other));
    const failed = reachedPort().catch((error: unknown) => error);
    await runtime.advance(1_000);
    expect(await failed).toMatchObject({ code: 'NO_BROKER_REACHABLE', cause: outage });
    const retried = reachedPort();
    await runtime.advance(250);
    expect(await retried).toBe(other.port);
  });

  test('the transport does not use the function’s earlier result, which may lead to another cluster by now', async () => {
    const { known, other, brokers, network, reachedPort, connectAndLose } = await start();
    other.onRequest = ({ reply }) => reply(metadataReply(known));
    brokers.mockResolvedValue(addressText(other));
    await connectAndLose(other);
    network.known = 'down';
    brokers.mockImplementation(fail);
    await expect(reachedPort()).rejects.toMatchObject({ code: 'NO_BROKER_REACHABLE', cause: outage });
  });
});

describe('when the `brokers` function does not return', () => {
  test('the transport reconnects to a known broker after five seconds, and stops calling the function', async () => {
    const { known, runtime, brokers, reachedPort, connectAndLose } = await start();
    await connectAndLose();
    brokers.mockImplementation(hang);
    const port = reachedPort();
    await runtime.advance(5_000);
    expect(await port).toBe(known.port);
    await runtime.advance(100_000);
    expect(brokers).toHaveBeenCalledTimes(1);
  });

  test('the transport finds a known broker that comes back later', async () => {
    const { known, runtime, brokers, network, reachedPort, connectAndLose } = await start();
    await connectAndLose();
    network.known = 'down';
    brokers.mockImplementation(hang);
    const port = reachedPort();
    await runtime.advance(12_000);
    network.known = 'up';
    await runtime.advance(3_000);
    expect(await port).toBe(known.port);
  });

  test('a second call after requestTimeoutMs leads to a cluster that has moved', async () => {
    const { other, runtime, brokers, network, reachedPort, connectAndLose } = await start();
    await connectAndLose();
    network.known = 'down';
    brokers.mockImplementationOnce(hang).mockResolvedValue(addressText(other));
    const port = reachedPort();
    await runtime.advance(30_000);
    expect(await port).toBe(other.port);
  });

  test('a second call after requestTimeoutMs completes the first connect()', async () => {
    const { runtime, brokers, transport } = await start();
    brokers.mockImplementationOnce(hang);
    const connected = transport.connect();
    await runtime.advance(30_000);
    await expect(connected).resolves.toBeUndefined();
  });

  test('a slow call’s result is still used, even if the function refuses overlapping calls', async () => {
    const { other, runtime, brokers, network, reachedPort, connectAndLose } = await start();
    await connectAndLose();
    network.known = 'down';
    const slow = Promise.withResolvers<string>();
    brokers.mockReturnValueOnce(slow.promise).mockImplementation(fail);
    const port = reachedPort();
    await runtime.advance(100_000);
    slow.resolve(addressText(other));
    expect(await port).toBe(other.port);
  });

  test.each(['before', 'during'])('an abort %s the first connect() leaves no timer', async (when) => {
    const { runtime, brokers, transport } = await start();
    brokers.mockImplementation(hang);
    const abort = new AbortController();
    if (when === 'before') abort.abort();
    const failed = transport.connect(abort.signal).catch((error: unknown) => error);
    await runtime.advance(1_000);
    abort.abort();
    expect(await failed).toMatchObject({ code: 'ABORTED' });
    await runtime.advance(1);
    expect(runtime.pendingTasks).toBe(0);
  });

  test.each([2_000, 5_500])('close() after %i ms fails the waiting request, and leaves no timer', async (afterMs) => {
    const { runtime, brokers, network, transport, reachedPort, connectAndLose } = await start();
    await connectAndLose();
    network.known = 'silent';
    brokers.mockImplementation(hang);
    const failed = reachedPort().catch((error: unknown) => error);
    await runtime.advance(afterMs);
    await transport.close();
    expect(await failed).toMatchObject({ code: 'TRANSPORT_CLOSED' });
    expect(runtime.pendingTasks).toBe(0);
  });
});
