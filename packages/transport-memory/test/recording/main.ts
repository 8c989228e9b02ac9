import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { findCoordinator } from '@sendonce/kafka-protocol';
import { modelledKafkaVersion, seededRandom, startKafka } from '@sendonce/test-services';
import { GroupScriptPlayer } from '../../src/group/group-scripts.testkit.ts';
import { BrokerClient } from './broker-client.ts';
import { RandomScript, themes } from './random-script.ts';

/**
 * Records what a real broker responds to random scripts of groups (KIP-848), for `vectors/consumer-groups-kafka-4.1.json`:
 * `node --conditions=@sendonce/source packages/transport-memory/test/recording/main.ts`
 *
 * Each script is played several times, on topics with other ids. Only those that came out the same each time are kept: the others depend on
 * the order of a hash table in the broker.
 */
const seeds = 72;
const runs = 4;
const scriptMs = 10_000;
const file = new URL('../../vectors/consumer-groups-kafka-4.1.json', import.meta.url);

await using kafka = await startKafka({ version: modelledKafkaVersion });
using client = new BrokerClient(kafka.brokerPort(1));
// The first FindCoordinator request creates the offsets topic.
const isThere = async () =>
  (await client.ask('', findCoordinator, 4, { coordinatorKeys: ['any'] })).coordinators[0]!.errorCode === 0;
while (!(await isThere())) await sleep(100);
const recorded = new Map<number, Set<string>>();
for (let run = 0; run < runs; run++) {
  const startedMs = performance.now();
  const setUp = new GroupScriptPlayer('', client.ask, sleep);
  for (const [topic, partitions] of [
    ['t', 5],
    ['u', 2],
  ] as const) {
    if (run > 0) await setUp.play(['deleteTopic', [topic]]);
    await setUp.play(['createTopic', [topic, partitions]]);
  }
  for (let seed = 1; seed <= seeds; seed++) {
    const player = new GroupScriptPlayer(`group-${run}-${seed}`, client.ask, sleep);
    const script = new RandomScript(themes[seed % themes.length]!, player, seededRandom(seed));
    // A member that waits for others who never come makes a script useless.
    const isWhole = await Promise.race([script.run().then(() => true), sleep(scriptMs, false)]);
    const played = recorded.get(seed) ?? new Set();
    recorded.set(seed, played.add(isWhole ? JSON.stringify(script.steps) : `hung in run ${run}`));
  }
  console.log(`run ${run + 1} of ${runs}: ${Math.round(performance.now() - startedMs)} ms`);
}
const kept = [...recorded].filter(([, played]) => played.size === 1);
const scripts = kept.map(([seed, [steps]]) => {
  const { name } = themes[seed % themes.length]!;
  return `{"seed":${seed},"theme":${JSON.stringify(name)},"steps":${steps}}`;
});
const source = 'a real Apache Kafka 4.1.1 broker (KRaft), groups of KIP-848';
writeFileSync(file, `{"source":${JSON.stringify(source)},"scripts":[\n${scripts.join(',\n')}\n]}\n`);
for (const { name } of themes) {
  const count = kept.filter(([seed]) => themes[seed % themes.length]!.name === name).length;
  console.log(`${String(count).padStart(4)} scripts: ${name}`);
}
