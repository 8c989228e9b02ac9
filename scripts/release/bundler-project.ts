import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../workspaces.ts';

const page = readFileSync(join(repositoryRoot, 'docs/reference/installation.md'), 'utf8');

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

/** The files of the project that the release rehearsal bundles. The route that publishes is the manual's. */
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
  'app/orders/route.js': /```js\n(\/\/ app\/orders\/route\.js\n.*?)```/s.exec(page)![1]!,
  'webpack.cjs': `require('webpack')({ entry: './main.mjs', target: 'node', mode: 'production' }, (error, stats) => {
  if (error) throw error;
  console.log(stats.toString('errors-warnings'));
});
`,
};
