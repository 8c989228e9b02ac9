import { fetch } from '@sendonce/kafka-protocol';
import type { SentRequest } from '@sendonce/kafka-protocol/transport';
import { platformRuntime } from '@sendonce/producer-core/transport';
import { expect, onTestFinished, test } from 'vitest';
import { createKafkaTransport } from '../kafka-transport.ts';
import { metadataReply, startScriptedBroker } from '../testkit/scripted-broker.testkit.ts';

const timeoutMs = 60_000;
const partBytes = 2_000;

/** A fetch whose response the test sends in parts, on a clock that the test moves. */
async function startFetch() {
  const broker = await startScriptedBroker();
  broker.onRequest = ({ apiKey, reply }) => apiKey === fetch.key || reply(metadataReply(broker));
  let nowMs = 0;
  const timers = new Map<object, { readonly atMs: number; readonly callback: () => void }>();
  const transport = createKafkaTransport({
    brokers: [`${broker.host}:${broker.port}`],
    runtime: {
      ...platformRuntime,
      monotonicMs: () => nowMs,
      schedule: (delayMs, callback) => {
        const timer = {};
        timers.set(timer, { atMs: nowMs + delayMs, callback });
        return timer;
      },
      cancel: (timer) => void timers.delete(timer as object),
    },
  });
  onTestFinished(async () => {
    await transport.close();
    await broker[Symbol.asyncDispose]();
  });
  await transport.connect();
  let onProgress = (): void => {};
  const sent: SentRequest[] = [];
  const options = { timeoutMs, connection: 'fetch', onSent: (request: SentRequest) => void sent.push(request) };
  const response = transport.request(1, fetch, {}, { ...options, onProgress: () => onProgress() });
  response.catch(() => {});
  const { socket, correlationId } = await broker.request(1);
  const responses = [{ topic: 'payments', partitions: [{ records: [Buffer.alloc(5 * partBytes - 200)] }] }];
  const bytes = Buffer.concat(fetch.encodeResponse(12, correlationId, { responses }));
  const sendPart = (index: number) =>
    new Promise<void>((resolve) => {
      onProgress = resolve;
      socket.write(bytes.subarray(index * partBytes, (index + 1) * partBytes));
    });
  const pass = async (ms: number): Promise<void> => {
    // Timers run at their time, since a jump of the clock would be a pause of the process.
    const untilMs = nowMs + ms;
    for (;;) {
      const [next] = [...timers].filter(([, { atMs }]) => atMs <= untilMs).sort(([, a], [, b]) => a.atMs - b.atMs);
      if (next === undefined) break;
      const [timer, { atMs, callback }] = next;
      nowMs = atMs;
      timers.delete(timer);
      callback();
      // A deadline is checked after pending I/O.
      await new Promise((resolve) => setImmediate(resolve));
    }
    nowMs = untilMs;
  };
  return { response, sendPart, pass, sent, broker, fetchAgain: () => transport.request(1, fetch, {}, options) };
}

test('a fetch whose response keeps arriving in parts may take longer than its timeout', async () => {
  const { response, sendPart, pass } = await startFetch();
  for (let part = 0; part < 5; part++) {
    await pass(timeoutMs - 1);
    await sendPart(part);
  }
  expect((await response).body.responses).toHaveLength(1);
});

test('a fetch whose response stops arriving midway fails with REQUEST_TIMEOUT', async () => {
  const { response, sendPart, pass } = await startFetch();
  await sendPart(0);
  await pass(timeoutMs);
  await expect(response).rejects.toMatchObject({ code: 'REQUEST_TIMEOUT' });
});

test('a fetch that is withdrawn midway fails with CONNECTION_LOST', async () => {
  const { response, sendPart, sent } = await startFetch();
  await sendPart(0);
  sent[0]!.withdraw();
  await expect(response).rejects.toMatchObject({ code: 'CONNECTION_LOST', sent: 'maybe' });
});

test('a fetch that has had its response neither lengthens the round trip nor withdraws the next one', async () => {
  const { response, sendPart, pass, sent, broker, fetchAgain } = await startFetch();
  await pass(500);
  for (let part = 0; part < 5; part++) await sendPart(part);
  await response;
  const next = fetchAgain();
  const { socket, correlationId } = await broker.request(2);
  sent[0]!.withdraw();
  socket.write(Buffer.concat(fetch.encodeResponse(12, correlationId, {})));
  expect((await next).body.responses).toEqual([]);
  expect(sent.map(({ roundTripMs }) => roundTripMs)).toEqual([0, 0]);
});
