import { areaName, selectedArea } from './areas.ts';

const { sources, minScore = null, keepStrings } = selectedArea();

export default {
  testRunner: 'vitest',
  // An area lists its tests. Vitest's own search finds none if the sandbox is behind a symbolic link.
  vitest: { configFile: 'tests/mutation/vitest.config.ts', related: false },
  mutate: [...sources, '!**/*.{test,testkit}.ts'],
  mutator: { excludedMutations: keepStrings ? ['StringLiteral'] : [] },
  buildCommand: 'node tests/mutation/link-packages.ts',
  ignorePatterns: ['dist', 'coverage', 'reports', '.cache', '.services', 'apps', 'bench'],
  coverageAnalysis: 'perTest',
  concurrency: 2,
  timeoutMS: 10_000,
  reporters: ['clear-text', 'progress-append-only', 'html', 'json'],
  clearTextReporter: { reportTests: false, logTests: false },
  htmlReporter: { fileName: `reports/mutation/${areaName}.html` },
  jsonReporter: { fileName: `reports/mutation/${areaName}.json` },
  // With --incremental, a run reuses the results that its changes cannot affect.
  incrementalFile: `reports/mutation/${areaName}.incremental.json`,
  // Vitest checks no types, and the option would rewrite every file of the sandbox.
  disableTypeChecks: false,
  tempDirName: '.cache/stryker',
  thresholds: { high: 95, low: 90, break: minScore },
  allowEmpty: false,
};
