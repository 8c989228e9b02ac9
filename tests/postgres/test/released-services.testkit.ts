/**
 * Generated service code on earlier releases, taken from git, and on today's code. A program that got a right result from a release must get
 * it today, with no failure and no further warning, unless one of the conflicts below explains why not.
 *
 * For more programs and other libraries, run `PROPERTY_RUNS=50 ORMS=TypeORM,Prisma npm test -- released-services`. `CANDIDATE=COMMIT` tests
 * one of the releases instead of today's code.
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { checkOutRelease } from '@sendonce/test-services/releases';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { numbered, programs, traitsOf } from './generated-services.testkit.ts';
import { kinds } from './generated-services-orms.testkit.ts';
import { rightResultOf, startServices, today, usePrisma } from './generated-services-suite.testkit.ts';

const numRuns = Number(process.env.PROPERTY_RUNS ?? 6);

/** Returns an object that has each commit's code while the file's tests run. */
function useReleases(commits) {
  const checkouts = [];
  const releases = {};
  beforeAll(async () => {
    for (const commit of new Set(commits)) {
      checkouts.push(checkOutRelease(commit));
      const load = (name) => import(join(checkouts.at(-1).tree, `packages/${name}/src/index.ts`));
      releases[commit] = { ...(await load('client')), Attempt: (await load('postgres')).Attempt };
    }
    // After a failed attempt, b19a2fe1 leaves a program's advisory lock on a pooled connection, and an attempt on another connection then
    // waits for ever. A pool that closes each connection after one use frees the lock.
    releases.b19a2fe1.poolOptions = { maxUses: 1 };
  });
  afterAll(() => checkouts.map(({ remove }) => remove()));
  return releases;
}

/** The programs that cannot all keep their result. Each entry says what today's code may do to them instead. */
const conflicts = {
  // The event may be a refusal that must outlive the rollback, as it did on 8577f06d.
  'a rollback drops an event that named no transaction': ({ rollsBackImpliedEvent }, { isRight, warnings }) =>
    rollsBackImpliedEvent && isRight && String(warnings) === 'dropped-event',
  // b19a2fe1 and 4fa77225 took such an event for a savepoint's, and 8577f06d for that of parallel code.
  'a bare pool hides the origin of an event after a pause': ({ mayHideEvent, kind }, { failure, warnings }) =>
    mayHideEvent && kind === 'bare pool' && (failure !== null || warnings.length > 0),
  // No waiting time is right for both. Which of them a staggered program meets depends on timing, in the releases too.
  'a slow holder looks like one that awaits the other code': ({ shape, kind }, { failure, warnings }) =>
    shape === 'staggered' && kind !== 'sendonce' && (failure !== null || (kind === 'bare pool' && warnings.length > 0)),
  // All deferred triggers run at the handler's commit, under one tenant.
  'deferred triggers see the last writer’s tenant': ({ defersPastOtherTenant }, { failure, isRightButForStamps }) =>
    defersPastOtherTenant && failure === null && isRightButForStamps,
};

const withoutStamps = ({ effects, isSerial }) => [effects.filter((each) => !each.startsWith('stamp')), isSerial];

export function describeBeside(commits) {
  const newDatabase = useDatabases();
  const releases = useReleases(commits.concat(process.env.CANDIDATE || []));

  describe.each(process.env.ORMS?.split(',') ?? ['Drizzle on a joined pool', 'TypeORM'])(
    'with %s, a handler',
    (orm) => {
      const prismaClient = usePrisma(orm);

      it(`is never worse off than on ${commits.join(' or ')}`, async () => {
        const start = (release) => startServices(newDatabase, orm, prismaClient(), release);
        // With CANDIDATE set to a release's commit, the test shows what that release broke.
        const candidate = await start(releases[process.env.CANDIDATE] ?? today);
        const earlier = [];
        for (const commit of commits) earlier.push({ commit, ...(await start(releases[commit])) });
        let compared = 0;
        for (const [shape, arbitrary] of Object.entries(programs)) {
          const property = fc.asyncProperty(arbitrary.map(numbered), async (program) => {
            const expected = rightResultOf(program, orm);
            const judge = async ({ inside }) => {
              const { result, failure, warnings } = await inside(program);
              const isRightButForStamps = isDeepStrictEqual(withoutStamps(result), withoutStamps(expected));
              return {
                result,
                failure,
                warnings,
                isRightButForStamps,
                isRight: failure === null && isDeepStrictEqual(result, expected),
              };
            };
            const [now, ...before] = await Promise.all([candidate, ...earlier].map(judge));
            const traits = { ...traitsOf(program), shape, kind: kinds[orm] };
            for (const [index, { isRight, warnings }] of before.entries()) {
              if (!isRight) continue;
              compared++;
              if (Object.values(conflicts).some((explains) => explains(traits, now))) continue;
              const added = now.warnings.filter((each) => !warnings.includes(each));
              expect([now.failure, now.result, added], `${shape} code, right on ${commits[index]}`).toEqual([
                null,
                expected,
                [],
              ]);
            }
          });
          await fc.assert(property, { numRuns, endOnFailure: true });
        }
        expect(compared, 'the releases get many programs right').toBeGreaterThan(
          (numRuns * Object.keys(programs).length) / 2,
        );
      }, 1_800_000);
    },
  );
}
