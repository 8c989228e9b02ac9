import { vi } from 'vitest';

// Property tests generate the same cases in every run; PROPERTY_SEED explores others. A mock, so that only files that use fast-check load it.
vi.mock('fast-check', async (importOriginal) => {
  const fastCheck = await importOriginal<typeof import('fast-check')>();
  fastCheck.configureGlobal({ seed: Number(process.env.PROPERTY_SEED ?? 1) });
  return fastCheck;
});
