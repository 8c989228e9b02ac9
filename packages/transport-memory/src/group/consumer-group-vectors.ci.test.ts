import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { GroupScriptPlayer, type GroupStep, requestInVirtualTime } from './group-scripts.testkit.ts';

type Recorded = readonly [...GroupStep, response: unknown];

const file = new URL('../../vectors/consumer-groups-kafka-4.1.json', import.meta.url);
const { scripts } = JSON.parse(readFileSync(file, 'utf8')) as {
  scripts: { seed: number; theme: string; steps: Recorded[] }[];
};

it.each(scripts)('script $seed, $theme, gets the responses of Kafka 4.1', async ({ steps }) => {
  const { runtime, request, settle } = requestInVirtualTime({ t: { partitions: 5 }, u: { partitions: 2 } });
  const player = new GroupScriptPlayer('group', request, settle);
  for (const [index, [operation, args, response]] of steps.entries()) {
    const played = await runtime.runUntilSettled(player.play([operation, args] as GroupStep));
    expect(played, `step ${index}: ${JSON.stringify([operation, args])}`).toEqual(response);
  }
});
