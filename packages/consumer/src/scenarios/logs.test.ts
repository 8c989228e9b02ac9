import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { ConsoleLogger, Logger as NestLogger } from '@nestjs/common';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer, type LogEntry, type ProducerOptions } from '@sendonce/producer-core';
import { pino } from 'pino';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import winston from 'winston';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

type Logger = NonNullable<ProducerOptions['logger']>;

afterEach(() => void vi.restoreAllMocks());

/** As a database driver throws it: the row and the password are in its properties and its cause. */
function driverError(): Error {
  const cause = new Error('cannot reach postgres://app:hunter2@db');
  return Object.assign(new RangeError('100%s of the limit\n    at DE89-forged', { cause }), {
    code: '23514',
    detail: 'Failing row contains (DE89-secret)',
    config: { password: 'hunter2' },
  });
}

/** Makes a producer, a consumer and a deduplicator log, and handles one message after a failure. */
async function logTo(logger: Logger): Promise<void> {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const { runtime, cluster } = group;
    const producer = await createProducer({ transport: cluster.transport(), runtime, clientId: 'till', logger });
    await producer.send({ topic: 'absent', value: 'DE89-secret' }).catch(() => {});
    await producer.close();
    await group.send(['first', 'DE89-secret'], 1);
    await group.consume({
      logger,
      handle: ({ offset }, { attempt }) => {
        if (offset === 1n && attempt === 1) throw driverError();
      },
    });
    await group.until(() => group.committed(1) === 2);
  });
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'books', logger });
  const message = { topic: 'payments', partition: 1, offset: 7n, headers: { 'idempotency-key': 'a' } };
  await dedup.processBatch([message], async (_, { markDone }) => {
    await markDone(message);
    throw driverError();
  });
  await dedup.close();
}

function sink(): { readonly stream: Writable; readonly chunks: string[] } {
  const chunks: string[] = [];
  const stream = new Writable({
    write(chunk, _, done) {
      chunks.push(String(chunk));
      done();
    },
  });
  return { stream, chunks };
}

const parsed = (chunks: readonly string[]) => chunks.map((chunk) => JSON.parse(chunk));

/** Each library, with its output as entries. */
const libraries: Record<string, () => { readonly logger: Logger; entries(): object[] }> = {
  pino: () => {
    const { stream, chunks } = sink();
    const entries = () => parsed(chunks).map(({ msg, ...rest }) => ({ ...rest, message: msg }));
    return { logger: pino(stream).child({ service: 'ledger' }), entries };
  },
  winston: () => {
    const { stream, chunks } = sink();
    const logger = winston.createLogger({ transports: [new winston.transports.Stream({ stream })] });
    return { logger: logger.child({ service: 'ledger' }), entries: () => parsed(chunks) };
  },
  Nest: () => {
    const log = vi.spyOn(console, 'log').mockImplementation(() => {});
    NestLogger.overrideLogger(new ConsoleLogger({ json: true, flattenParams: true, forceConsole: true }));
    onTestFinished(() => NestLogger.overrideLogger(new ConsoleLogger()));
    return { logger: new NestLogger('Ledger'), entries: () => parsed(log.mock.calls.map(([line]) => line)) };
  },
  'a function': () => {
    const entries: LogEntry[] = [];
    return { logger: (entry) => void entries.push(entry), entries: () => entries };
  },
};

test.each(Object.keys(libraries))('%s receives each line with its fields, and no secret', async (name) => {
  const { logger, entries } = libraries[name]!();
  await logTo(logger);
  const at = { topic: 'payments', partition: 1 };
  const stack = expect.stringContaining('at driverError');
  const message = expect.stringContaining('100%s of the limit');
  expect(entries()).toMatchObject([
    { clientId: 'till', message: expect.stringContaining('till') },
    { clientId: 'till', code: 'SENDONCE_TOPIC_MISSING', topic: 'absent' },
    { groupId: 'ledger', message: 'Partitions assigned in generation 1: payments-0, payments-1.' },
    { groupId: 'ledger', code: 'SENDONCE_CONSUMER_TROUBLE', ...at, offset: '1', message, err: { message } },
    { groupId: 'ledger', ...at, message: expect.stringContaining('recovered') },
    { groupId: 'ledger', message: 'The consumer is closing.' },
    { groupId: 'ledger', message: 'Partitions revoked: payments-0, payments-1.' },
    { groupId: 'ledger', message: 'The consumer is closed.' },
    { namespace: 'books', ...at, offset: '7', message, err: { name: 'RangeError', code: '23514', message, stack } },
  ]);
  expect(JSON.stringify(entries()[3])).toContain('at driverError');
  expect(JSON.stringify(entries())).not.toMatch(/hunter2|DE89-secret|\\n {4}at DE89-forged/);
});

test('console prints the line as it is, and then its fields', async () => {
  const { stream, chunks } = sink();
  await logTo(new Console(stream));
  const failures = chunks.filter((chunk) => chunk.includes('of the limit'));
  expect(failures).toHaveLength(2);
  for (const chunk of failures) {
    expect(chunk.split('\n')[0]).toContain('100%s of the limit');
    expect(chunk).toMatch(/topic: 'payments',\s+partition: 1,\s+offset: '\d'/);
  }
  expect(chunks.join()).not.toMatch(/hunter2|DE89-secret/);
});

test('a logger of an unknown library is called as a method, with one string', async () => {
  class AppLogger {
    readonly calls: unknown[][] = [];
    info(...parts: [message: string, context?: string]): void {
      this.calls.push(parts);
    }
    warn(...parts: [message: string, context?: string]): void {
      this.calls.push(parts);
    }
    log(): void {
      this.calls.push([]);
    }
  }
  const logger = new AppLogger();
  await logTo(logger);
  expect(logger.calls).toEqual(Array(9).fill([expect.any(String)]));
});

test.each([
  [
    'throws',
    (): never => {
      throw new Error('disk full');
    },
  ],
  ['rejects', () => Promise.reject(new Error('disk full'))],
])('a logger that %s harms nothing', async (_, fail) => {
  const write = vi.fn<() => void>(() => {});
  const failing = () => {
    write();
    return fail();
  };
  await logTo({ info: failing, warn: failing });
  await logTo(failing);
  expect(write).toHaveBeenCalledTimes(18);
});

test('with concurrency the offset is the failing message’s, not the partition’s position', async () => {
  const group = new SimulatedGroup(1);
  const entries: LogEntry[] = [];
  await group.play(async () => {
    await group.send(numbers(2));
    await group.consume({
      concurrency: 2,
      logger: (entry) => void (entry.level === 'warn' && entries.push(entry)),
      handle: ({ offset }) => (offset === 0n ? group.pause(5_000) : Promise.reject(new Error('no account'))),
    });
    await group.until(() => entries.length > 0);
  });
  expect(entries[0]).toMatchObject({ level: 'warn', offset: '1', err: { cause: { message: 'no account' } } });
});

describe('dead-lettered and skipped messages that are not logged one by one', () => {
  const consumeFailing = (group: SimulatedGroup) =>
    group.consume({
      handle: ({ value }) => Promise.reject(new Error(`no account ${value}`)),
      onFailure: ({ message }) => ({ outcome: message.offset === 3n ? 'skipped' : 'dead-lettered' }),
    });
  const lines = [
    'The message at offset 0 of payments-0 was dead-lettered: no account 0',
    'Messages since the last warning: 3 more dead-lettered and 1 more skipped. The latest at offset 4 of payments-0 was dead-lettered: no account 4',
  ];

  test('are summarized after a minute, although no other follows', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await group.send(numbers(5));
      await consumeFailing(group);
      await group.pause(300_000);
      expect(group.warnings).toEqual(lines);
    });
    expect(group.warnings).toEqual(lines);
  });

  test('are summarized on close', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await group.send(numbers(5));
      await consumeFailing(group);
      await group.until(() => group.committed() === 5);
    });
    expect(group.warnings).toEqual(lines);
  });
});

test('a commit that is abandoned at shutdown is not logged as a recovery', async () => {
  const group = new SimulatedGroup(1);
  const lines: string[] = [];
  await group.play(async () => {
    await group.send(['last']);
    const consumer = await group.consume({
      logger: ({ message }) => void lines.push(message),
      handle: () => group.cluster.faults.loseRequest({ api: 'offsetCommit', times: 1_000 }),
    });
    await group.until(() => lines.some((line) => line.startsWith('Consumer error while committing')));
    await consumer.close({ timeoutMs: 3_000 });
    await group.pause(30_000);
  });
  expect(lines.filter((line) => line.includes('recovered'))).toEqual([]);
  expect(lines).toContainEqual(expect.stringContaining('redelivered'));
});

test.each([
  ['blocks its partition', undefined],
  ['is skipped', () => ({ outcome: 'skipped' }) as const],
])('the causes of an error that %s are logged, without credentials or objects', async (_, onFailure) => {
  const group = new SimulatedGroup(1);
  const entries: LogEntry[] = [];
  await group.play(async () => {
    await group.send(['only']);
    const refused = new Error('GET https://app:hunter2@api/pay?token=hunter2&id=7', { cause: { row: 'hunter2' } });
    const cause = new AggregateError([new Error('violates foreign key'), refused]);
    const consumer = await group.consume({
      logger: (entry) => void (entry.level === 'warn' && entries.push(entry)),
      onFailure,
      handle: () => Promise.reject(new Error(`Failed query: ${'x'.repeat(5_000)}`, { cause })),
    });
    await group.until(() => entries.length > 0);
    const { blocked } = consumer.health();
    expect(entries[0]!.message).toMatch(/; caused by: violates foreign key; caused by: GET https:..\*+@api.\*+$/);
    expect(blocked).toHaveLength(onFailure === undefined ? 1 : 0);
  });
  expect(JSON.stringify(entries)).not.toContain('hunter2');
});

test('a failed request of a custom transport is logged with its cause, and health() gives its code', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const expired = Object.assign(new Error('certificate has expired'), { code: 'CERT_HAS_EXPIRED' });
    const request = () => Promise.reject(new Error('No connection', { cause: expired }));
    const transport = changedTransport(group.cluster.transport(), { request });
    const consumer = await group.consume({ transport, handle() {} });
    await group.pause(1_000);
    expect(consumer.health().reason).toBe('error CERT_HAS_EXPIRED');
    await group.pause(60_000);
    expect(group.warnings.join()).toContain('No connection; caused by: certificate has expired');
  });
});
