import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

const conditions = ['@sendonce/source'];
/** Slow tests that rarely break: run by `npm run test:long`, not by `npm test`. */
const long = '**/*.long.test.ts';
const chaosTest = 'tests/chaos/test/producing.test.ts';
const docsWithServices = 'scripts/docs/services.test.ts';
/** These mostly wait on real timeouts and use little CPU, so three at a time fit on two cores. */
const patient = [
  chaosTest,
  'packages/transport-kafka/test/conformance.test.ts',
  'packages/consumer-dedup/test/conformance.test.ts',
  'packages/consumer-dedup/test/redis-sentinel.test.ts',
];

/** Brokers and databases are slow, especially to start. */
const serviceTimeouts = { testTimeout: 120_000, hookTimeout: 180_000 };
/**
 * On a shared CI machine a test against real services is retried once, which `npm test` reports. Unit, simulation and long tests are never
 * retried: a retry would hide a bug that depends on the seed or on timing.
 */
const serviceRetry = process.env.CI === undefined ? 0 : 1;

/** The chaos test takes longest, so it starts first. */
class ChaosFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const isChaos = ({ moduleId }: TestSpecification): boolean => moduleId.endsWith(chaosTest);
    return [...sorted.filter(isChaos), ...sorted.filter((file) => !isChaos(file))];
  }
}

export default defineConfig({
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    execArgv: ['--conditions=@sendonce/source'],
    pool: 'forks',
    setupFiles: ['tests/seed-properties.ts'],
    sequence: { sequencer: ChaosFirst },
    // `npm test -- --project unit --coverage` writes coverage/index.html.
    coverage: {
      include: ['packages/*/src/**/*.ts'],
      exclude: ['**/*.{test,testkit}.ts'],
      reporter: ['text-summary', 'html'],
    },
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
          exclude: ['**/node_modules/**', '{bench,tests/chaos}/test/**', docsWithServices, long],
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
          include: ['{packages/*,apps/*,tests/*,bench}/test/**/*.test.ts', docsWithServices],
          exclude: ['**/node_modules/**', ...patient, long],
          ...serviceTimeouts,
          retry: serviceRetry,
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: 'patient',
          include: patient,
          ...serviceTimeouts,
          retry: serviceRetry,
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
          ...serviceTimeouts,
          // The chaos and soak tests mostly wait, for a quarter of an hour, so other tests run meanwhile.
          maxWorkers: 2,
          maxConcurrency: availableParallelism(),
          sequence: { groupOrder: 3 },
        },
      },
    ],
  },
});
