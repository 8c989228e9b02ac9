/**
 * Three real brokers behind a proxy that loses, cuts and delays, while they are frozen and killed; two members of a group read through it;
 * then what they got is compared with what was stored.
 *
 *   npm run consuming -w tests/chaos -- [--client NAME;NAME] [--minutes 0.5] [--rate 100] [--seed 1] [--seeds 1]
 *
 * Every client goes through the same seeds, with its default options. Prints a table. Exits with 1 when sendonce or its kafkajs alias missed a message.
 */
import { clientNames } from '../../../bench/consume/member-command.ts';
import { argumentsOr } from '../../arguments.ts';
import { startChaosCluster } from '../run.ts';
import { runConsumingChaos } from './run.ts';

const usage = `usage: npm run consuming -w tests/chaos -- [--client ${clientNames.join(';')}] [--minutes 0.5] [--rate 100] [--seed 1] [--seeds 1]`;
const { values } = argumentsOr(usage, {
  options: {
    client: { type: 'string', default: 'sendonce;sendonce-kafkajs;kafkajs;platformatic;franz-go' },
    minutes: { type: 'string', default: '0.5' },
    rate: { type: 'string', default: '100' },
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
  },
});
const clients = values.client.split(';');
const [minutes, rate, firstSeed, seeds] = [values.minutes, values.rate, values.seed, values.seeds].map(Number) as [
  number,
  number,
  number,
  number,
];
if (!clients.every((name) => clientNames.includes(name)) || !(minutes > 0 && rate > 0 && seeds >= 1)) {
  console.error(usage);
  process.exit(2);
}

const inSeconds = (ms: number): string => (ms / 1_000).toFixed(1);
await using cluster = await startChaosCluster();
console.log(
  '| client | seed | messages | never handled | more than once | longest silence of a partition, s | until all was handled, s |\n| --- | ---: | ---: | ---: | ---: | ---: | ---: |',
);
for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
  for (const client of clients) {
    const report = await runConsumingChaos(cluster, { client, seed, minutes, rate });
    const { stored, neverHandled, repeated, longestSilenceMs, recoveryMs, ended, faults } = report;
    const cells = [client, seed, stored, neverHandled, repeated, inSeconds(longestSilenceMs), inSeconds(recoveryMs)];
    console.log(`| ${cells.join(' | ')} |`);
    console.error(`${ended > 0 ? `${ended} of its processes ended. ` : ''}${JSON.stringify(faults)}`);
    if (client.startsWith('sendonce') && neverHandled > 0) process.exitCode = 1;
  }
}
