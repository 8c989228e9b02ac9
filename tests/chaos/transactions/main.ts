/**
 * `npm run producing -w tests/chaos -- --transactions`: the chaos run of `npm run producing -w tests/chaos` over one transaction after the other, a tenth of which are to be aborted. Then
 * what readers of committed records see is compared with what the client said.
 *
 *   npm run producing -w tests/chaos -- --transactions [--client sendonce,franz-go,java,kafkajs] [--minutes 0.5] [--seed 1] [--seeds 1]
 *
 * Every client goes through the same seeds. Prints a table. Exits with 1 when sendonce breaks a promise.
 */
import { argumentsOr } from '../../arguments.ts';
import { startChaosCluster } from '../run.ts';
import { runTransactionChaos, transactionalClients } from './run.ts';

const names = Object.keys(transactionalClients);
const usage = `usage: npm run producing -w tests/chaos -- --transactions [--client ${names.join()}] [--minutes 0.5] [--seed 1] [--seeds 1]`;
const { values } = argumentsOr(usage, {
  options: {
    transactions: { type: 'boolean' },
    client: { type: 'string', default: names.join() },
    minutes: { type: 'string', default: '0.5' },
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
  },
});
const clients = values.client.split(',');
const [minutes, firstSeed, seeds] = [values.minutes, values.seed, values.seeds].map(Number) as [number, number, number];
if (!clients.every((name) => names.includes(name)) || !(minutes > 0 && Number.isInteger(firstSeed) && seeds >= 1)) {
  console.error(usage);
  process.exit(2);
}

const inSeconds = (ms: number): string => (ms / 1_000).toFixed(1);
await using cluster = await startChaosCluster();
console.log(
  '| client | seed | committed | aborted | unknown | pending | committed, not seen | aborted, seen | seen in part | seen twice | out of order | readers held up, s | until nothing was open, s |\n| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |',
);
for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
  for (const client of clients) {
    const { longestHeldMs, recoveryMs, faults, ...figures } = await runTransactionChaos(cluster, {
      client,
      seed,
      minutes,
    });
    const { committed, aborted, unknown, pending, ...broken } = figures;
    const cells = [client, seed, committed, aborted, unknown, pending, ...Object.values(broken)];
    console.log(`| ${[...cells, inSeconds(longestHeldMs), inSeconds(recoveryMs)].join(' | ')} |`);
    console.error(JSON.stringify(faults));
    if (client === 'sendonce' && Object.values(broken).some((count) => count > 0)) process.exitCode = 1;
  }
}
