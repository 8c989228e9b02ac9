import { nextApp } from './next-app.ts';

/** Sends and reads a record in every compression, and says which native packages that has loaded. */
const work = `import { createConsumer } from 'sendonce/consumer';
import { createTelemetry } from 'sendonce/otel';
import { createProducer } from 'sendonce/producer-core';
import { createKafkaTransport } from 'sendonce/transport-kafka';
import { createMemoryCluster } from 'sendonce/transport-memory';

export async function useEveryCodec() {
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const listener = await cluster.listen();
  const transport = () => createKafkaTransport({ brokers: [...listener.brokers] });
  const hooks = createTelemetry().producerHooks;
  for (const compression of ['gzip', 'snappy', 'lz4', 'zstd']) {
    const producer = await createProducer({ transport: transport(), compression, hooks });
    await producer.send({ topic: 'payments', value: \`\${compression} \`.repeat(20_000) });
    await producer.close();
  }
  const read = [];
  const handle = ({ value }) => void read.push(...new Set(String(value).trim().split(' ')));
  const consumer = await createConsumer({ transport: transport(), groupId: 'ledger', topics: ['payments'], handle });
  await cluster.untilConsumed('ledger');
  await consumer.close();
  await listener.close();
  const { sharedObjects } = process.report.getReport();
  const native = ['snappy', 'lz4', 'crc32'].filter((name) => sharedObjects.some((file) => file.includes(name)));
  return \`read \${read}; native: \${native.join() || 'none'}\`;
}
`;

/** The files of the project that the release rehearsal bundles. */
export const bundlerProject: Readonly<Record<string, string>> = {
  'package.json': '{ "private": true }',
  'work.mjs': work,
  'main.mjs': `import { createClient } from 'sendonce';
import { useEveryCodec } from './work.mjs';
if (!createClient) throw new Error('the client is missing');
void useEveryCodec().then((result) => console.log(result));
`,
  'app/codecs/route.js': `import { useEveryCodec } from '../../work.mjs';
export const POST = async () => new Response(await useEveryCodec());
`,
  ...nextApp,
  'copies.mjs': `import { createRequire } from 'node:module';
import pg from 'pg';
import * as esm from 'sendonce';
import { createMemoryCluster } from 'sendonce/transport-memory';

const copies = [esm, ...['./minified.cjs', './node_modules/sendonce/dist/index.cjs'].map(createRequire(import.meta.url))];
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const kafka = createMemoryCluster();
const transactionOf = async (db) => (await db.query('SELECT txid_current() AS id')).rows[0].id;
let pairs = 0;
for (const { createClient } of copies) {
  const sendonce = await createClient({ kafka, postgres: pool, relay: false });
  await sendonce.transaction(async ({ client }) => {
    for (const joined of new Set(copies.map((copy) => copy.joined)))
      if ((await transactionOf(joined(pool))) === (await transactionOf(client))) pairs++;
  });
  await sendonce.close();
}
await pool.end();
console.log(pairs, 'pairs have joined');
`,
  'webpack.cjs': `require('webpack')({ entry: './main.mjs', target: 'node', mode: 'production' }, (error, stats) => {
  if (error) throw error;
  console.log(stats.toString('errors-warnings'));
});
`,
};
