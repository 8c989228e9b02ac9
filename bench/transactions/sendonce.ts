/** sendonce's turns, one after the other: see `work.ts` for its arguments and output. */
import { createProducer, type ProducerRecord } from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';

const [bootstrap = '', topic = '', partitions, valueBytes, seconds, sizes = ''] = process.argv.slice(2);
const warmUpMs = 1_000;
const logger = { info: () => {}, warn: console.error };
const transport = () => createKafkaTransport({ brokers: bootstrap.split(',') });
const plain = await createProducer({ transport: transport(), logger });
const transactional = await createProducer({ transport: transport(), transactionalId: topic, logger });
const value = 'x'.repeat(Number(valueBytes));

async function turns(write: () => Promise<unknown>, forMs: number): Promise<number[]> {
  const took: number[] = [];
  const endMs = performance.now() + forMs;
  for (let startedMs = performance.now(); startedMs < endMs;) {
    await write();
    const nowMs = performance.now();
    took.push(Math.round((nowMs - startedMs) * 1_000));
    startedMs = nowMs;
  }
  return took;
}

for (const size of sizes.split(',').map(Number)) {
  const records = Array.from(
    { length: size },
    (_, index): ProducerRecord => ({ topic, partition: index % Number(partitions), value }),
  );
  const ways = {
    plain: () => plain.sendBatch(records),
    transaction: () => transactional.transaction((tx) => tx.sendBatch(records)),
  };
  for (const [way, write] of Object.entries(ways)) {
    await turns(write, warmUpMs);
    console.log(way, size, (await turns(write, Number(seconds) * 1_000)).join(' '));
  }
}
await Promise.all([plain.close(), transactional.close()]);
