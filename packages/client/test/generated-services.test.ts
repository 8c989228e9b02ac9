/** Runs generated service code on real Postgres, first on a plain pool and then in a handler. */
import { Attempt } from '@sendonce/postgres';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import fc from 'fast-check';
import { DataSource } from 'typeorm';
import { describe, expect, it, onTestFinished } from 'vitest';
import { joined } from '../src/index.ts';
import { start, useDatabases } from './databases.testkit.ts';
import { expectedOf, numbered, programs, reset, resultOf, runProgram, tables } from './generated-services.testkit.ts';

const newDatabase = useDatabases();
const numRuns = Number(process.env.PROPERTY_RUNS ?? 12);

const orms = {
  Drizzle({ db, sendonce }) {
    const of = (on) => ({
      async query(text, values = []) {
        const chunks = text.split(/\$(\d)/).map((part, at) => (at % 2 ? sql`${values[part - 1]}` : sql.raw(part)));
        return (await on.execute(sql.join(chunks))).rows;
      },
      transaction: (isolationLevel, work) => on.transaction((tx) => work(of(tx)), isolationLevel && { isolationLevel }),
      savepoint: (work) => on.transaction((tx) => work(of(tx))),
      publish: (event) => sendonce.publish(event, { transaction: on }),
    });
    return of(drizzle({ client: db }));
  },
  async TypeORM({ url, sendonce }) {
    const source = joined(await new DataSource({ type: 'postgres', url }).initialize());
    onTestFinished(() => source.destroy());
    const of = (on) => ({
      query: (text, values) => on.query(text, values),
      transaction: (level, work) => on.transaction(...(level ? [level.toUpperCase()] : []), (tx) => work(of(tx))),
      savepoint: (work) => on.transaction((tx) => work(of(tx))),
      publish: (event) => sendonce.publish(event, { transaction: on }),
    });
    return of(source);
  },
  'sendonce.transaction'({ db, sendonce }) {
    const query = async (text, values) => (await db.query(text, values)).rows;
    const transaction = (level, work) =>
      sendonce.transaction(async ({ publish }) => {
        if (level) await query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
        return work({ query, publish, savepoint: (inner) => transaction(null, inner) });
      });
    return { query, transaction };
  },
};

async function setUp(open) {
  const { name, url, pool: admin, connect } = await newDatabase();
  await admin.query(`${tables}; ALTER DATABASE ${name} SET deadlock_timeout = 30`);
  const pool = connect({ max: 20 });
  const kafka = createMemoryCluster({ brokers: 1, topics: { programs: {}, events: {}, failed: {} } });
  const { sendonce } = await start(pool, { kafka, store: { maxAttempts: 50 } });
  const db = joined(pool);
  const orm = await open({ db, url, sendonce });
  const run = (program) => runProgram(program, orm, db, 'events');
  const findings = [];
  await sendonce.consume({
    groupId: 'services',
    topics: ['programs'],
    deadLetterTopic: 'failed',
    attempts: 1,
    decode: (bytes) => JSON.parse(bytes),
    handle({ value }) {
      // The log has each cause only once.
      Attempt.current().report = ({ kind, what }) => findings.push(`${kind}: ${what}`);
      return run(value);
    },
  });
  async function observe(work) {
    await admin.query(reset);
    const [events, failures] = [kafka.records('events').length, kafka.records('failed').length];
    await work();
    await sendonce.idle();
    const values = kafka.records('events').map(({ value }) => String(value));
    const failure = kafka.records('failed')[failures];
    return {
      result: await resultOf(admin, values.slice(events)),
      failure: failure ? Object.values(failure.headers).join() : null,
      warnings: findings.splice(0),
    };
  }
  return {
    outside: (program) => observe(() => run(program)),
    inside: (program) => observe(() => sendonce.publish({ topic: 'programs', value: program })),
  };
}

describe.each(Object.keys(orms))('D3: with %s, a handler', (name) => {
  /** Only a transaction whose function we wrap shows which code is nested in it. */
  const mayWarn = (kind) => kind === 'staggered' && name === 'Drizzle';
  /** A rollback cannot spare a write that its transaction has awaited on another connection. */
  const mayFail = (kind) => name !== 'sendonce.transaction' && (kind === 'nested' || kind === 'staggered');

  it.each(Object.keys(programs))(
    'gives %s code a serial result, or says why not',
    async (kind) => {
      const { outside, inside } = await setUp(orms[name]);
      let right = 0;
      const property = fc.asyncProperty(programs[kind].map(numbered), async (program) => {
        const expected = { effects: expectedOf(program, name === 'sendonce.transaction'), isSerial: true };
        expect(await outside(program), 'on a plain pool').toEqual({ result: expected, failure: null, warnings: [] });
        const { result, failure, warnings } = await inside(program);
        if (!mayWarn(kind)) expect(warnings).toEqual([]);
        if (!mayFail(kind)) expect(failure).toBe(null);
        if (failure !== null) expect([failure, result.effects]).toEqual([expect.stringContaining('other work'), []]);
        else if (warnings.length === 0) expect(result).toEqual(expected);
        if (failure === null && warnings.length === 0) right++;
      });
      await fc.assert(property, { numRuns, endOnFailure: true });
      expect(right, 'most programs neither fail nor warn').toBeGreaterThan(numRuns / 3);
    },
    600_000,
  );
});
