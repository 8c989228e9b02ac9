import { TransportError } from '@sendonce/foundation';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, it } from 'vitest';
import { StartWaits } from './start-waits.ts';

const outage = new TransportError('No broker could be reached.', { sent: 'no', code: 'NO_BROKER_REACHABLE' });

it.each([
  ['stays silent', [], 60, [10, 1]],
  ['falls silent after two steps', [0.5, 7], 60, [17, 1]],
  ['is given up by the transport', [], 8, [8, 1]],
])('only the first call of a start waits for a broker that %s', async (_, steps: number[], failsAt, expected) => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const waits = new StartWaits({ health: () => ({ canSend: false }) } as never, runtime);
  const transport = {
    setups: { onConnectProgress: (listener: () => void) => steps.map((at) => runtime.schedule(at * 1_000, listener)) },
    connect: () => new Promise((_resolve, reject) => runtime.schedule(failsAt * 1_000, () => reject(outage))),
  };
  for (const seconds of expected) {
    const startedMs = runtime.monotonicMs();
    const connecting = runtime.runUntilSettled(waits.connect(transport as never));
    await expect(connecting).rejects.toMatchObject({ code: 'NO_BROKER_REACHABLE' });
    expect(runtime.monotonicMs() - startedMs).toBe(seconds * 1_000);
  }
});
