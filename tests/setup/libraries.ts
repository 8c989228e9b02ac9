import { vi } from 'vitest';

// These are mocks so that only the files that use a library load it.

// Property tests generate the same cases in every run; PROPERTY_SEED explores others.
vi.mock('fast-check', async (importOriginal) => {
  const fastCheck = await importOriginal<typeof import('fast-check')>();
  fastCheck.configureGlobal({ seed: Number(process.env.PROPERTY_SEED ?? 1) });
  return fastCheck;
});

vi.mock('@electric-sql/pglite', async (importOriginal) => {
  const pglite = await importOriginal<typeof import('@electric-sql/pglite')>();
  const { withQuickStart } = await import('@sendonce/test-services/pglite');
  return { ...pglite, PGlite: await withQuickStart(pglite.PGlite) };
});
