import { defineConfig } from 'vitest/config';
import { selectedArea } from './areas.ts';

const conditions = ['@sendonce/source'];

export default defineConfig({
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    execArgv: ['--conditions=@sendonce/source'],
    // A mutant's test files share a worker, as the unit tests do in `npm test`.
    isolate: false,
    setupFiles: ['tests/setup/libraries.ts', 'tests/mutation/fresh-registry.ts', 'tests/setup/shared-worker.ts'],
    include: [...selectedArea().tests],
    testTimeout: 30_000,
    hookTimeout: 60_000,
  },
});
