import { defineConfig } from 'vitest/config';
import { selectedArea } from './areas.ts';

const conditions = ['@sendonce/source'];

export default defineConfig({
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    execArgv: ['--conditions=@sendonce/source'],
    setupFiles: ['tests/setup/libraries.ts'],
    include: [...selectedArea().tests],
    testTimeout: 30_000,
    hookTimeout: 60_000,
  },
});
