import { TransportError } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { createSimulatedRuntime } from '../testing/index.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import { createProducer } from './create-producer.ts';

const silent = { info: () => {}, warn: () => {} };

describe('createProducer', () => {
  test('retries InitProducerId after COORDINATOR_LOAD_IN_PROGRESS until it has a producer ID', async () => {
    const transport = new ScriptedTransport();
    let requested = 0;
    transport.onInitProducerId = async () => {
      if (++requested < 4)
        throw new ProtocolError('not yet', protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, { retriable: true });
      return { producerId: 9n, epoch: 0 };
    };
    const runtime = createSimulatedRuntime({ seed: 1 });
    const creating = watch(createProducer({ transport, runtime, logger: silent }));
    await runtime.advance(2_000);
    expect(creating.value?.stats().producerId).toBe('9');
    await creating.value?.close();
  });

  test('rejects at once on CLUSTER_AUTHORIZATION_FAILED, and closes the transport', async () => {
    const transport = new ScriptedTransport();
    transport.onInitProducerId = async () => {
      throw new ProtocolError('denied', protocolErrorCodes.CLUSTER_AUTHORIZATION_FAILED);
    };
    const runtime = createSimulatedRuntime({ seed: 1 });
    const creating = watch(createProducer({ transport, runtime, logger: silent }));
    await runtime.settle();
    expect(creating.error).toMatchObject({ errorName: 'CLUSTER_AUTHORIZATION_FAILED' });
    expect(transport.isClosed).toBe(true);
    expect(runtime.pendingTasks).toBe(0);
  });

  test('rejects with NO_PRODUCER_ID if it gets no producer ID within maxBlockMs', async () => {
    const transport = new ScriptedTransport();
    transport.onInitProducerId = async () => {
      throw new TransportError('reset', { sent: 'maybe' });
    };
    const runtime = createSimulatedRuntime({ seed: 1 });
    const creating = watch(createProducer({ transport, runtime, logger: silent, maxBlockMs: 500 }));
    await runtime.advance(600);
    expect(creating.error).toMatchObject({ code: 'NO_PRODUCER_ID', retriable: true });
  });

  test('still gets its producer ID after the process was paused for longer than maxBlockMs', async () => {
    const transport = new ScriptedTransport();
    const response = Promise.withResolvers<{ producerId: bigint; epoch: number }>();
    transport.onInitProducerId = () => response.promise;
    const runtime = createSimulatedRuntime({ seed: 1 });
    const creating = watch(createProducer({ transport, runtime, logger: silent }));
    await runtime.settle();
    runtime.stall(600_000);
    await runtime.advance(100);
    response.resolve({ producerId: 9n, epoch: 0 });
    await runtime.settle();
    expect(creating.value?.stats().producerId).toBe('9');
    await creating.value?.close();
  });

  test('rejects with the abort reason, and closes the transport, when the caller aborts while the transport is connecting', async () => {
    const transport = new ScriptedTransport();
    transport.onConnect = () => new Promise(() => {});
    const controller = new AbortController();
    const runtime = createSimulatedRuntime({ seed: 1 });
    const creating = watch(createProducer({ transport, runtime, logger: silent }, { signal: controller.signal }));
    await runtime.settle();
    controller.abort(new Error('shutting down'));
    await runtime.settle();
    expect(creating.error).toMatchObject({ message: 'shutting down' });
    expect(transport.isClosed).toBe(true);
  });
});
