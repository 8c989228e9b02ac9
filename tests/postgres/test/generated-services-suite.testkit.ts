import { createClient, joined, joinedPrisma } from '@sendonce/client';
import { Run } from '@sendonce/postgres';
import { generatePrismaClient } from '@sendonce/test-services/prisma';
import { createMemoryCluster } from '@sendonce/transport-memory';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import {
  expectedOf,
  numbered,
  programs,
  reset,
  resultOf,
  runProgram,
  tables,
  traitsOf,
} from './generated-services.testkit.ts';
import { kinds, orms } from './generated-services-orms.testkit.ts';

const numRuns = Number(process.env.PROPERTY_RUNS ?? 8);

/** What the generated programs need of a release. */
export const today = { createClient, joined, joinedPrisma, Run };

/** Returns a function that gives the generated Prisma client's class, if `orm` needs it. `require` chooses another installation. */
export function usePrisma(orm, require = undefined) {
  let generated = null;
  beforeAll(async () => {
    if (orm === 'Prisma') generated = await generatePrismaClient(require);
  });
  afterAll(() => generated?.remove());
  return () => generated?.PrismaClient;
}

/** Starts a service on a database of its own, and returns functions that run a program outside and inside its handler. */
export async function startServices(newDatabase, name, PrismaClient, release = today) {
  const { createClient, joined, joinedPrisma, Run } = release;
  const { name: database, url, pool: admin, connect } = await newDatabase();
  await admin.query(`${tables}; ALTER DATABASE ${database} SET deadlock_timeout = 30`);
  const pool = connect({ max: 20 });
  const kafka = createMemoryCluster({ brokers: 1, topics: { programs: {}, events: {}, failed: {} } });
  const sendonce = await createClient({ postgres: pool, kafka, store: { maxAttempts: 50 }, logger: () => {} });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
  const db = joined(pool);
  const orm = await orms[name]({ db, pool, url, sendonce, joined, joinedPrisma, PrismaClient });
  const findings = [];
  await sendonce.consume({
    groupId: 'services',
    topics: ['programs'],
    deadLetterTopic: 'failed',
    attempts: 1,
    decode: (bytes) => JSON.parse(bytes),
    handle({ value }, context) {
      // The log has each cause only once. That transactions took turns is logged as information, and depends on the machine's speed.
      Run.current().report = ({ kind }) => ['inner-wait', 'turns'].includes(kind) || findings.push(kind);
      return runProgram(value, orm, db, 'events', context);
    },
  });
  async function observe(work) {
    await admin.query(reset);
    const [events, failures] = [kafka.records('events').length, kafka.records('failed').length];
    await work();
    await sendonce.idle({ timeoutMs: 60_000 });
    const values = kafka.records('events').map(({ value }) => String(value));
    const failure = kafka.records('failed')[failures];
    return {
      result: await resultOf(admin, values.slice(events)),
      failure: failure ? Object.values(failure.headers).join() : null,
      warnings: [...new Set(findings.splice(0))],
    };
  }
  return {
    outside: (program) => observe(() => runProgram(program, orm, db, 'events', null)),
    inside: (program) => observe(() => sendonce.publish({ topic: 'programs', value: program })),
  };
}

export const rightResultOf = (program, orm) => ({
  effects: expectedOf(program, kinds[orm] === 'sendonce'),
  isSerial: true,
});

/**
 * Leaves out the report of a branch that has outlived a run at a weaker isolation level. It is correct if the program asks for a stricter
 * level, and timing decides whether a branch is late. It does not excuse a wrong result.
 */
export const unexpected = (warnings, program) =>
  warnings.filter((each) => each !== 'leftover-of-weaker-run' || !traitsOf(program).runsAgain);

/** Runs generated service code on real Postgres, first on a plain pool and then in a handler. */
export function itRunsServiceCode(newDatabase, orm, require = undefined) {
  const prismaClient = usePrisma(orm, require);
  const kind = kinds[orm];
  it.each(Object.keys(programs))(
    'gives %s code a serial result, or says why not',
    async (shape) => {
      const { outside, inside } = await startServices(newDatabase, orm, prismaClient());
      let right = 0;
      const supported = programs[shape].map(numbered).filter((program) => !traitsOf(program).defersPastOtherTenant);
      const property = fc.asyncProperty(supported, async (program) => {
        const { rollsBackImpliedEvent, mayHideEvent } = traitsOf(program);
        const mayWarn = kind === 'bare pool' && (shape === 'staggered' || mayHideEvent);
        // A rollback cannot spare a write that its transaction has awaited on another connection, or an event of unknown origin.
        const mayFail =
          mayWarn ||
          (kind !== 'sendonce' && rollsBackImpliedEvent) ||
          (kind !== 'sendonce' && (shape === 'nested' || shape === 'staggered'));
        const expected = rightResultOf(program, orm);
        expect(await outside(program), 'on a plain pool').toEqual({ result: expected, failure: null, warnings: [] });
        const { result, failure, warnings: all } = await inside(program);
        const warnings = unexpected(all, program);
        if (!mayWarn) expect(warnings).toEqual([]);
        if (!mayFail) expect(failure).toBe(null);
        if (failure !== null)
          expect([failure, result.effects]).toEqual([expect.stringMatching(/other work|should be undone with it/), []]);
        else if (warnings.length === 0) expect(result).toEqual(expected);
        if (failure === null && warnings.length === 0) right++;
      });
      await fc.assert(property, { numRuns, endOnFailure: true });
      expect(right, 'most programs neither fail nor warn').toBeGreaterThan(numRuns / 3);
    },
    600_000,
  );
}
