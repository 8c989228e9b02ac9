import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { askInVirtualTime, GroupScriptPlayer, type GroupStep } from './group-scripts.testkit.ts';

type Recorded = readonly [...GroupStep, answer: unknown];

const file = new URL('../../vectors/consumer-groups-kafka-4.1.json', import.meta.url);
const { scripts } = JSON.parse(readFileSync(file, 'utf8')) as {
  scripts: { seed: number; theme: string; steps: Recorded[] }[];
};

it.each(scripts)('script $seed, $theme, gets the responses of Kafka 4.1', async ({ steps }) => {
  const { runtime, ask, settle } = askInVirtualTime({ t: { partitions: 5 }, u: { partitions: 2 } });
  const player = new GroupScriptPlayer('group', ask, settle);
  for (const [index, [operation, args, answer]] of steps.entries()) {
    const played = await runtime.runUntilSettled(player.play([operation, args] as GroupStep));
    expect(played, `step ${index}: ${JSON.stringify([operation, args])}`).toEqual(answer);
  }
});
