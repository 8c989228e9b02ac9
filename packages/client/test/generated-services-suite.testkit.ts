import { Attempt } from '@sendonce/postgres';
import { createMemoryCluster } from '@sendonce/transport-memory';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { joined } from '../src/index.ts';
import { start } from './databases.testkit.ts';
import { expectedOf, numbered, programs, reset, resultOf, runProgram, tables } from './generated-services.testkit.ts';

const numRuns = Number(process.env.PROPERTY_RUNS ?? 10);

async function setUp(newDatabase, open) {
  const { name, url, pool: admin, connect } = await newDatabase();
  await admin.query(`${tables}; ALTER DATABASE ${name} SET deadlock_timeout = 30`);
  const pool = connect({ max: 20 });
  const kafka = createMemoryCluster({ brokers: 1, topics: { programs: {}, events: {}, failed: {} } });
  const { sendonce } = await start(pool, { kafka, store: { maxAttempts: 50 } });
  const db = joined(pool);
  const orm = await open({ db, pool, url, sendonce });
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

/**
 * Runs generated service code on real Postgres, first on a plain pool and then in a handler. `kind` says what we know of the ORM's transactions:
 * on a `bare pool` only their statements, with a `callback` also which code is nested in them, and with `sendonce` that such code is part of them.
 */
export function itRunsServiceCode(newDatabase, kind, open) {
  it.each(Object.keys(programs))(
    'gives %s code a serial result, or says why not',
    async (shape) => {
      const { outside, inside } = await setUp(newDatabase, open);
      const mayWarn = shape === 'staggered' && kind === 'bare pool';
      // A rollback cannot spare a write that its transaction has awaited on another connection.
      const mayFail = kind !== 'sendonce' && (shape === 'nested' || shape === 'staggered');
      let right = 0;
      const property = fc.asyncProperty(programs[shape].map(numbered), async (program) => {
        const expected = { effects: expectedOf(program, kind === 'sendonce'), isSerial: true };
        expect(await outside(program), 'on a plain pool').toEqual({ result: expected, failure: null, warnings: [] });
        const { result, failure, warnings } = await inside(program);
        if (!mayWarn) expect(warnings).toEqual([]);
        if (!mayFail) expect(failure).toBe(null);
        if (failure !== null) expect([failure, result.effects]).toEqual([expect.stringContaining('other work'), []]);
        else if (warnings.length === 0) expect(result).toEqual(expected);
        if (failure === null && warnings.length === 0) right++;
      });
      await fc.assert(property, { numRuns, endOnFailure: true });
      expect(right, 'most programs neither fail nor warn').toBeGreaterThan(numRuns / 3);
    },
    600_000,
  );
}
