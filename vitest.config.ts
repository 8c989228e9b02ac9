import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { patternOf } from './scripts/test-kinds.ts';

const conditions = ['@sendonce/source'];
const [ci, long, weekly] = [patternOf('ci'), patternOf('long'), patternOf('weekly')];
const ciWithoutServers = '{packages,apps,tests}/*/{src,examples}/**/*.ci.test.ts';
/** `npm test` names the files that it leaves out in a variable, because vitest's `--exclude` does not reach projects. */
const ignored: string[] = ['**/node_modules/**', ...JSON.parse(process.env.TESTS_LEFT_OUT ?? '[]')];

/** The tests that need no servers. */
export const unit = {
  name: 'unit',
  include: ['{packages,apps,tests}/*/{src,examples}/**/*.test.ts', '{scripts,bench,tests/{chaos,fuzz}}/**/*.test.ts'],
  exclude: [...ignored, '{bench,tests/*}/test/**', ci, long, weekly],
  // A process per file would cost more than most files' tests.
  isolate: false,
  setupFiles: ['tests/setup/shared-worker.ts'],
  testTimeout: 90_000,
  hookTimeout: 90_000,
};

/** Brokers and databases are slow, especially to start. */
const serviceTimeouts = { testTimeout: 120_000, hookTimeout: 180_000 };
/**
 * On a shared CI machine `npm test` retries a test against real services once, and reports it. No other test is retried, and so none of the
 * guarantee's: a retry would hide a bug that depends on the seed or on timing.
 */
const serviceRetry = process.env.CI === undefined ? 0 : 1;
/** Chaos tests and the rehearsal start many processes each, so fewer nightly files run at once. */
const nightly = { maxWorkers: 3, maxConcurrency: availableParallelism(), sequence: { groupOrder: 1 } };

/**
 * The order in which a project's files start, by parts of their paths; '' stands for all others. The slowest start first, and long tests that
 * wait run beside ones that compute. Simulations that use every core come last, so that no run ends with idle cores.
 */
const startOrder = [
  ...['rehearsal', 'chaos/test/producing', 'consuming/seeds.long', 'chaos/test/', 'path.long', 'holding.long'],
  ...['simulation.ci', 'path.ci', 'conformance', 'three-brokers', 'crash-matrix', 'tarball', 'docs/', 'payments-demo/'],
  '',
  ...['src/seeds.long', 'broken-'],
];

class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      startOrder.indexOf(startOrder.find((part) => part !== '' && moduleId.includes(part)) ?? '');
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project);
    return [...projects.values()].flatMap((own) => own.toSorted((a, b) => rank(a) - rank(b)));
  }
}

export default defineConfig({
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    // kafkajs causes the first warning, and tests provoke the second. They still reach listeners.
    execArgv: [
      '--conditions=@sendonce/source',
      '--disable-warning=TimeoutNegativeWarning',
      '--disable-warning=SendonceWarning',
      // Simulations allocate quickly. A larger young generation saves them a tenth of their time.
      '--min-semi-space-size=32',
    ],
    pool: 'forks',
    // The projects share one queue. Tests with services wait about as long as they compute, so two more workers than cores keep the cores busy.
    maxWorkers: availableParallelism() + 2,
    fsModuleCache: true,
    // Node loads the earlier releases itself. Each checkout has a new path, so Vite would transform thousands of files without its cache.
    server: { deps: { external: [/sendonce-earlier-release-/] } },
    setupFiles: ['tests/setup/libraries.ts'],
    sequence: { sequencer: SlowestFirst },
    // `npm test -- --project unit --coverage` writes coverage/index.html.
    coverage: {
      include: ['packages/*/src/**/*.ts'],
      exclude: ['**/*.{test,testkit}.ts'],
      reporter: ['text-summary', 'html'],
    },
    // A test's name is a sentence, in tables, too.
    taskTitleValueFormatTruncate: 0,
    projects: [
      { extends: true, test: unit },
      {
        extends: true,
        test: {
          name: 'services',
          include: ['{packages/*,apps/*,tests/*,bench}/test/**/*.test.ts'],
          exclude: [...ignored, ci, long, weekly],
          ...serviceTimeouts,
          retry: serviceRetry,
        },
      },
      {
        extends: true,
        test: { name: 'ci', include: [ci], exclude: [...ignored, ciWithoutServers], ...serviceTimeouts },
      },
      { extends: true, test: { ...unit, name: 'ci-unit', include: [ciWithoutServers], exclude: ignored } },
      { extends: true, test: { name: 'long', include: [long], exclude: ignored, ...serviceTimeouts, ...nightly } },
      { extends: true, test: { name: 'weekly', include: [weekly], exclude: ignored, ...serviceTimeouts, ...nightly } },
    ],
  },
});
