import { getEventListeners } from 'node:events';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import type { Producer } from '../api/abstract-producer.ts';
import { createProducerPool } from '../pool/producer-pool.ts';
import { acknowledgeAll, bench, holdMetadata } from '../testkit/producer.testkit.ts';

const values = Array.from({ length: 50 }, (_, index) => `row ${index}`);
const records = values.map((value) => ({ topic: 'payments', value }));
const listenersOf = (signal: AbortSignal): number => getEventListeners(signal, 'abort').length;

describe.each(['producer', 'pool'])('records that wait in a %s and share a signal', (kind) => {
  async function startSending(signal: AbortSignal) {
    const made = await bench();
    const { runtime } = made;
    const stored = acknowledgeAll(made);
    const releaseMetadata = holdMetadata(made);
    const creating = Promise.withResolvers<Producer>();
    const producer = kind === 'pool' ? createProducerPool({ create: () => creating.promise, runtime }) : made.producer;
    const sending = producer.sendBatch(records, { signal });
    watch(sending);
    const finish = (): Promise<unknown> => {
      creating.resolve(made.producer);
      releaseMetadata();
      return runtime.runUntilSettled(sending);
    };
    return { stored, finish };
  }

  test('add one listener to it, and remove that when none waits', async () => {
    const { signal } = new AbortController();
    const { stored, finish } = await startSending(signal);
    expect(listenersOf(signal)).toBe(1);
    await finish();
    expect(stored).toEqual(values);
    expect(listenersOf(signal)).toBe(0);
  });

  test('all fail when it aborts, although other records used it before and meanwhile', async () => {
    const controller = new AbortController();
    const { signal } = controller;
    await (await startSending(signal)).finish();
    const { stored, finish } = await startSending(signal);
    await (await startSending(signal)).finish();
    const error = new Error('The import was cancelled.');
    controller.abort(error);
    await expect(finish()).rejects.toMatchObject({ results: records.map(() => ({ error })) });
    expect(stored).toEqual([]);
    expect(listenersOf(signal)).toBe(0);
  });
});

test('a hook that throws for an aborted record does not keep the others waiting', async () => {
  const { runtime } = await bench();
  const onPoolRefused = (): never => {
    throw new Error('The hook failed.');
  };
  const pool = createProducerPool({ create: () => new Promise(() => {}), hooks: { onPoolRefused }, runtime });
  const controller = new AbortController();
  const sending = pool.sendBatch(records, { signal: controller.signal });
  controller.abort('cancelled');
  await expect(sending).rejects.toMatchObject({ results: records.map(() => ({ error: 'cancelled' })) });
});
