import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

const conditions = ['@sendonce/source'];
/** What takes long and breaks rarely: `npm run test:long`, and not `npm test`. */
const long = '**/*.long.test.ts';
const storm = 'tests/chaos/test/storm.test.ts';
/** They wait by the clock, for a minute or for many time-outs, and use little of the machine: three at a time find room on two cores. */
const patient = [
  storm,
  'packages/transport-kafka/test/conformance.test.ts',
  'packages/transport-kafka/test/consume-process-produce.test.ts',
  'packages/consumer-dedup/test/conformance.test.ts',
  'packages/consumer-dedup/test/redis-sentinel.test.ts',
];

/** Brokers and databases take their time, to start most of all. */
const patience = { testTimeout: 120_000, hookTimeout: 180_000 };

/** The storm lasts longest, so what runs beside it must not run before it. */
class StormFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const isStorm = ({ moduleId }: TestSpecification): boolean => moduleId.endsWith(storm);
    return [...sorted.filter(isStorm), ...sorted.filter((file) => !isStorm(file))];
  }
}

export default defineConfig({
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    execArgv: ['--conditions=@sendonce/source'],
    pool: 'forks',
    sequence: { sequencer: StormFirst },
    // Nobody sees a shared machine's bad moment again: there a failed test has a second try, which `npm test` tells of. Elsewhere it has none.
    retry: process.env.CI === undefined ? 0 : 1,
    // A test's name is a sentence, in tables, too.
    taskTitleValueFormatTruncate: 0,
    projects: [
      {
        extends: true,
        test: {
          name: 'unit',
          include: [
            '{packages,apps,tests}/*/{src,examples}/**/*.test.ts',
            '{scripts,bench,tests/{chaos,fuzz}}/**/*.test.ts',
          ],
          exclude: ['**/node_modules/**', '{bench,tests/chaos}/test/**', long],
          testTimeout: 30_000,
          // By itself vitest leaves one core free, which on two means one file at a time, after all other projects.
          maxWorkers: Math.max(2, availableParallelism()),
          sequence: { groupOrder: 0 },
        },
      },
      {
        // Real brokers and databases, after everything else. They wait about as long as they work, so two files at a time fill two cores.
        extends: true,
        test: {
          name: 'services',
          include: ['{packages/*,apps/*,tests/*,bench}/test/**/*.test.ts'],
          exclude: ['**/node_modules/**', ...patient, long],
          ...patience,
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: 'patient',
          include: patient,
          ...patience,
          maxWorkers: 3,
          sequence: { groupOrder: 2 },
        },
      },
      {
        extends: true,
        test: {
          name: 'long',
          include: [long],
          exclude: ['**/node_modules/**'],
          ...patience,
          // Storms and the soak wait by the clock for a quarter of an hour: others compute meanwhile.
          maxWorkers: 2,
          maxConcurrency: availableParallelism(),
          sequence: { groupOrder: 3 },
        },
      },
    ],
  },
});
