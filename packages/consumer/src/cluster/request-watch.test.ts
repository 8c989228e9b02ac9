import { apiVersions, heartbeat } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, test } from 'vitest';
import { LostResponseError, RequestWatch } from './request-watch.ts';

test('a retry takes over the connection of its probe, which no later probe of any watch shares', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const probes: string[] = [];
  const requests: string[] = [];
  const transport = {
    request(_brokerId: number, api: unknown, _body: unknown, { connection }: { connection: string }) {
      (api === apiVersions ? probes : requests).push(connection);
      return api === apiVersions ? Promise.resolve({}) : new Promise(() => {});
    },
  };
  const lose = (watch: RequestWatch, connection: string) => {
    const sent = watch.request(1, heartbeat, {} as never, { connection, timeoutMs: 30_000, checkAfterMs: 3_000 });
    return runtime.runUntilSettled(expect(sent).rejects.toBeInstanceOf(LostResponseError));
  };
  const watch = new RequestWatch(transport as never, runtime);
  for (let count = 0; count < 3; count++) await lose(watch, 'group');
  await lose(new RequestWatch(transport as never, runtime), 'fetch');

  expect(requests.slice(0, 3)).toEqual(['group', probes[0], probes[1]]);
  expect(new Set(probes).size).toBe(4);
});

test('a request that is taken for lost is withdrawn, and its retry is not', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const signals: AbortSignal[] = [];
  const transport = {
    request(_brokerId: number, api: unknown, _body: unknown, { signal }: { signal: AbortSignal }) {
      if (api === apiVersions) return Promise.resolve({});
      return signals.push(signal) === 1 ? new Promise(() => {}) : Promise.resolve({});
    },
  };
  const watch = new RequestWatch(transport as never, runtime);
  const send = () =>
    watch.request(1, heartbeat, {} as never, { connection: 'group', timeoutMs: 30_000, checkAfterMs: 3_000 });
  await runtime.runUntilSettled(send().catch(send));

  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
});
