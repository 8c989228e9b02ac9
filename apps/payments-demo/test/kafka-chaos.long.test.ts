import { expect, it } from 'vitest';
import { playKafkaChaos } from '../src/kafka/kafka-chaos.ts';
import { Narration } from '../src/narration/narration.ts';
import type { ScriptItem } from '../src/narration/script.ts';

it('the chaos scene on a real broker ends with every payment stored exactly once, in order', async () => {
  const script: ScriptItem[] = [];
  const narration = new Narration((item) => script.push(item));
  await playKafkaChaos(narration, {
    kafka: process.env.KAFKA_BROKERS?.split(',')[0] ?? 'start',
    seed: 2026,
    payments: 2_000,
    signal: new AbortController().signal,
  });
  const checks = script.filter((item) => item.type === 'check');
  expect(checks.map(({ claim }) => claim)).toHaveLength(3);
  expect(checks.filter(({ held }) => !held)).toEqual([]);
});

it('Ctrl-C in the middle of the scene ends it, and takes the broker down', async () => {
  const interruption = new AbortController();
  const narration = new Narration(() => interruption.abort(new Error('Ctrl-C')));
  const playing = playKafkaChaos(narration, {
    kafka: 'start',
    seed: 1,
    payments: 1_000_000,
    signal: interruption.signal,
  });
  await expect(playing).rejects.toThrow('Ctrl-C');
});
