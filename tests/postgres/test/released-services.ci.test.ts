/**
 * Generated service code on the last release, taken from git, and on today's code. A program that got a right result from the release must
 * get it today, with no failure and no further warning, unless its result depends on timing. The release refuses to guess whether a rollback
 * should undo an event that names no transaction. If today's code refuses such a program too, it must leave no effect.
 *
 * For more programs and other libraries, run `PROPERTY_RUNS=50 ORMS=TypeORM,Prisma npm test -- released-services`.
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { checkOutRelease, lastRelease } from '@sendonce/test-services/releases';
import * as fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { numbered, programs, traitsOf } from './generated-services.testkit.ts';
import { kinds } from './generated-services-orms.testkit.ts';
import { rightResultOf, startServices, today, unexpected, usePrisma } from './generated-services-suite.testkit.ts';

const numRuns = Number(process.env.PROPERTY_RUNS ?? 6);

const { tree, remove } = checkOutRelease(lastRelease);
afterAll(remove);
const load = (name) => import(join(tree, `packages/${name}/src/index.ts`));
const released = { ...(await load('client')), Run: (await load('postgres')).Attempt };
const newDatabase = useDatabases();

/** A slow holder looks like one that awaits the other code. Which of them a staggered program is taken for depends on timing. */
const dependsOnTiming = (shape, kind, { failure, warnings }) =>
  shape === 'staggered' && kind !== 'sendonce' && (failure !== null || (kind === 'bare pool' && warnings.length > 0));

describe.each(process.env.ORMS?.split(',') ?? ['Drizzle on a joined pool', 'TypeORM'])('with %s, a handler', (orm) => {
  const prismaClient = usePrisma(orm);

  it('is never worse off than on the last release', async () => {
    const start = (release) => startServices(newDatabase, orm, prismaClient(), release);
    const services = [await start(today), await start(released)];
    let compared = 0;
    for (const [shape, arbitrary] of Object.entries(programs)) {
      const property = fc.asyncProperty(arbitrary.map(numbered), async (program) => {
        const expected = rightResultOf(program, orm);
        const [now, before] = await Promise.all(services.map(({ inside }) => inside(program)));
        const { rollsBackImpliedEvent, mayHideEvent } = traitsOf(program);
        const needsGuess =
          kinds[orm] === 'bare pool'
            ? rollsBackImpliedEvent || mayHideEvent
            : kinds[orm] === 'callback' && rollsBackImpliedEvent;
        const isRefused = needsGuess && before.failure !== null;
        if (!isRefused && (before.failure !== null || !isDeepStrictEqual(before.result, expected))) return;
        compared++;
        if (dependsOnTiming(shape, kinds[orm], now)) return;
        if (isRefused) return void (now.failure !== null && expect(now.result.effects).toEqual([]));
        const added = unexpected(now.warnings, program).filter((each) => !before.warnings.includes(each));
        expect([now.failure, now.result, added], `${shape} code`).toEqual([null, expected, []]);
      });
      await fc.assert(property, { numRuns, endOnFailure: true });
    }
    expect(compared, 'many programs are compared').toBeGreaterThan((numRuns * Object.keys(programs).length) / 2);
  }, 1_800_000);
});
