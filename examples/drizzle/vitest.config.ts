import { defineConfig } from 'vitest/config';

export default defineConfig({ test: { setupFiles: ['src/test-setup.ts'], testTimeout: 30_000 } });
