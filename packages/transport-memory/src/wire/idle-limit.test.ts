import { EventEmitter } from 'node:events';
import { apiVersions } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, it } from 'vitest';
import { createMemoryCluster } from '../cluster.ts';
import type { WireSocket } from './wire-connection.ts';

const minuteMs = 60_000;

/** A broker's end of a connection, in virtual time. */
class QuietSocket extends EventEmitter implements WireSocket {
  destroyed = false;
  readonly writableNeedDrain = false;
  writableLength = 0;
  pause(): void {}
  resume(): void {}
  cork(): void {}
  uncork(): void {}
  write(): void {}
  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.emit('close');
  }
  resetAndDestroy(): void {
    this.destroy();
  }
}

function connect() {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime });
  const socket = new QuietSocket();
  cluster.serve(1, socket);
  const request = () => {
    for (const piece of apiVersions.encodeRequest(0, { correlationId: 1, clientId: 'raw' }, {}))
      socket.emit('data', piece);
  };
  return { runtime, cluster, socket, request };
}

it('after ten idle minutes a connection is closed, and an event says why', async () => {
  const { runtime, cluster, socket, request } = connect();
  await runtime.advance(9 * minuteMs);
  request();
  await runtime.advance(9 * minuteMs);
  expect(socket.destroyed).toBe(false);
  await runtime.advance(minuteMs);
  expect(socket.destroyed).toBe(true);
  expect(cluster.events).toEqual([
    expect.objectContaining({ type: 'connection-expired', brokerId: 1, idleMs: 600_000 }),
  ]);
});

it('half a request and silence is refused when that time is over', async () => {
  const { runtime, cluster, socket } = connect();
  socket.emit('data', Buffer.from([0, 0, 1, 0]));
  await runtime.advance(10 * minuteMs);
  expect(socket.destroyed).toBe(true);
  expect(cluster.events).toEqual([
    expect.objectContaining({ type: 'connection-refused', reason: expect.stringContaining('an incomplete request') }),
  ]);
});

it('so is a client that does not read its responses', async () => {
  const { runtime, cluster, socket, request } = connect();
  request();
  socket.writableLength = 100;
  await runtime.advance(10 * minuteMs);
  expect(socket.destroyed).toBe(true);
  expect(cluster.events).toEqual([
    expect.objectContaining({
      type: 'connection-refused',
      reason: expect.stringContaining('did not read its responses'),
    }),
  ]);
});

it('a client that waits for a response is not idle', async () => {
  const { runtime, cluster, socket, request } = connect();
  await runtime.advance(minuteMs);
  cluster.broker(1).pause();
  request();
  await runtime.advance(60 * minuteMs);
  expect(socket.destroyed).toBe(false);
  cluster.broker(1).resume();
  await runtime.advance(9 * minuteMs);
  expect(socket.destroyed).toBe(false);
  await runtime.advance(11 * minuteMs);
  expect(socket.destroyed).toBe(true);
});
