import { areaName, selectedArea } from './areas.ts';

export default {
  testRunner: 'vitest',
  vitest: { configFile: 'tests/mutation/vitest.config.ts' },
  mutate: [...selectedArea().sources, '!**/*.{test,testkit}.ts'],
  ignorePatterns: ['dist', 'coverage', 'reports', '.cache', '.services', 'apps', 'bench'],
  coverageAnalysis: 'perTest',
  concurrency: 2,
  timeoutMS: 10_000,
  reporters: ['clear-text', 'progress-append-only', 'html', 'json'],
  clearTextReporter: { reportTests: false, logTests: false },
  htmlReporter: { fileName: `reports/mutation/${areaName}.html` },
  jsonReporter: { fileName: `reports/mutation/${areaName}.json` },
  tempDirName: '.cache/stryker',
  thresholds: { high: 95, low: 90, break: 85 },
  allowEmpty: false,
};
