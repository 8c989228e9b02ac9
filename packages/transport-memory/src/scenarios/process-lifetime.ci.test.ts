import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const run = (script: string) =>
  promisify(execFile)(process.execPath, ['--conditions=@sendonce/source', '--input-type=module', '-e', script], {
    cwd: import.meta.dirname,
    timeout: 20_000,
  });

const prelude = `
  import { createMemoryCluster } from '@sendonce/transport-memory';
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const transport = cluster.transport();
  await transport.connect();
  const batch = new Uint8Array(10);
  const produce = (timeoutMs) =>
    transport.produce(1, { acks: 'all', timeoutMs, partitions: [{ topic: 'payments', partition: 0, batch }] });
`;

it('a pending request keeps the process alive, as a socket does', async () => {
  const { stdout } = await run(`${prelude}
    cluster.faults.loseReply();
    await produce(50).catch((error) => console.log(error.code));
  `);
  expect(stdout).toBe('REQUEST_TIMEOUT\n');
});

it('an idle cluster does not, though nobody closed anything', async () => {
  const { stdout } = await run(`${prelude}
    const [{ errorCode }] = await produce(3_600_000);
    console.log(errorCode);
  `);
  expect(stdout).toBe('87\n');
});

it('nor does one whose brokers still have something to do: a session to end, a leader to elect', async () => {
  const { stdout } = await run(`
    import { createProducer } from '@sendonce/producer-core';
    import { createMemoryCluster } from '@sendonce/transport-memory';
    const hourMs = 3_600_000;
    const cluster = createMemoryCluster({
      brokers: 3,
      topics: { payments: {} },
      sessionTimeoutMs: hourMs,
      producerIdBlockDelayMs: hourMs,
      electionDelayMs: hourMs,
    });
    const transport = cluster.transport();
    const stored = new Promise((resolve) => cluster.onEvent(({ type }) => type === 'batch-stored' && resolve()));
    const producer = await createProducer({ transport, idempotence: false });
    producer.send({ topic: 'payments', value: 'v' }).catch(() => {});
    await stored;
    cluster.partition('payments', 0).moveLeader();
    cluster.broker(1).pause();
    cluster.broker(2).kill();
    await producer.close({ timeoutMs: 1 });
    console.log('closed');
  `);
  expect(stdout).toBe('closed\n');
});

it('a record that is pending for read_committed consumers does', async () => {
  const { stdout } = await run(`
    import { createProducer } from '@sendonce/producer-core';
    import { createMemoryCluster } from '@sendonce/transport-memory';
    const cluster = createMemoryCluster({ topics: { payments: {} } });
    const producer = await createProducer({ transport: cluster.transport(), transactionalId: 'billing-1' });
    cluster.faults.delayTransactionMarkers(50);
    await producer.transaction((tx) => tx.send({ topic: 'payments', value: 'paid' }));
    await producer.close();
    for await (const { value } of cluster.consumer({ groupId: 'ledger', topics: ['payments'] })) {
      console.log(Buffer.from(value).toString());
      break;
    }
  `);
  expect(stdout).toBe('paid\n');
});

it('nor do clients on the wire that nobody closed, once the address is closed', async () => {
  const { stdout } = await run(`
    import { createMemoryCluster } from '@sendonce/transport-memory';
    import { joinGroup } from '@sendonce/kafka-protocol';
    import { connect } from 'node:net';
    const cluster = createMemoryCluster();
    const address = await cluster.listen();
    const arrived = new Promise((resolve) => cluster.onEvent(({ type }) => type === 'request-sent' && resolve()));
    // Two members: the second waits for the first, for half an hour.
    for (const each of [1, 2]) {
      const socket = connect(Number(address.brokers[0].split(':')[1]), '127.0.0.1').on('error', () => {}).resume();
      const times = { sessionTimeoutMs: 1_800_000, rebalanceTimeoutMs: 1_800_000 };
      const body = { groupId: 'g', ...times, protocolType: 'consumer', protocols: [{ name: 'range' }] };
      for (const piece of joinGroup.encodeRequest(2, { correlationId: each, clientId: 'c' }, body)) socket.write(piece);
    }
    await arrived;
    await new Promise((resolve) => setImmediate(resolve));
    await address.close();
    console.log('closed');
  `);
  expect(stdout).toBe('closed\n');
});
