import { spawn } from 'node:child_process';
import { kafkaToolArgs } from '@sendonce/test-services';
import { expect, it } from 'vitest';
import { createMemoryCluster } from '../src/index.ts';

const count = 100;

it.each([1, 2] as const)(
  "transaction version %i: Java's tools write, copy and read in transactions, though many are aborted",
  async (transactionVersion) => {
    const cluster = createMemoryCluster({
      brokers: 3,
      topics: { orders: {}, invoices: { partitions: 2 }, receipts: {} },
      profile: 'kafka-4',
      transactionVersion,
    });
    await using address = await cluster.listen();
    const brokers = address.brokers.join(',');
    const toolArgs = await kafkaToolArgs();
    const run = (tool: string, args: string) =>
      new Promise<string>((resolve) => {
        const child = spawn('java', [...toolArgs, `org.apache.kafka.tools.${tool}`, ...args.split(' ')], {
          timeout: 100_000,
        });
        let output = '';
        const add = (chunk: Buffer) => {
          output += chunk.toString();
        };
        child.stdout.on('data', add);
        child.stderr.on('data', add);
        child.once('close', () => resolve(output));
      });

    const produce = (to: string, options = '') =>
      run(
        'ProducerPerformance',
        `--topic ${to} --num-records ${count} --payload-monotonic --throughput 500${options} --producer-props bootstrap.servers=${brokers}`,
      );
    await produce('receipts', ' --transactional-id receipts-1 --transaction-duration-ms 50');
    const commits = cluster.dump('receipts', 0).filter(({ endTxnMarker }) => endTxnMarker === 'COMMIT');
    expect(commits.length).toBeGreaterThan(1);
    const epochs = new Set(commits.map(({ producerEpoch }) => producerEpoch));
    expect(epochs.size).toBe(transactionVersion === 1 ? 1 : commits.length);

    // Consumes, copies, and commits both as one. What it aborts it consumes again.
    await produce('orders');
    const copied = await run(
      'TransactionalMessageCopier',
      `--input-topic orders --input-partition 0 --output-topic invoices --broker-list ${brokers} --transactional-id copier-1 --consumer-group copiers --transaction-size 7 --enable-random-aborts --group-mode --use-group-metadata`,
    );
    expect(copied).toContain('"remaining":0');
    expect(cluster.committedOffset('copiers', 'orders', 0)).toBe(count);

    const output = await run(
      'consumer.ConsoleConsumer',
      `--bootstrap-server ${brokers} --topic invoices --from-beginning --isolation-level read_committed --max-messages ${count} --timeout-ms 20000`,
    );
    const values = output.split('\n').filter((line) => /^\d+$/.test(line));
    expect(values.map(Number).toSorted((one, other) => one - other)).toEqual(
      Array.from({ length: count }, (_, n) => n),
    );

    const listed = await run('TransactionsCommand', `--bootstrap-server ${brokers} list`);
    expect(listed).toMatch(/copier-1\s+\d+\s+\d+\s+Complete/);
    const producers = await run(
      'TransactionsCommand',
      `--bootstrap-server ${brokers} describe-producers --topic receipts --partition 0`,
    );
    expect(producers).toMatch(/CurrentTransactionStartOffset\s+\d+\s+\d+\s+.*None/);
  },
);
