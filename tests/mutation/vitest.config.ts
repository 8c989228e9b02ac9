import { defineConfig } from 'vitest/config';

const conditions = ['@sendonce/source'];

/** The tests that read the decision files directly: those that a mutant in one of them should turn red. */
export default defineConfig({
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    execArgv: ['--conditions=@sendonce/source'],
    include: [
      'packages/kafka-protocol/src/time/*.test.ts',
      'packages/producer-core/src/{partition,pool,producer,protocol,sender,time,transaction}/*.test.ts',
      'packages/producer-core/src/{observe,scenarios}/{health,idle-topics,linger,recreated-topics,unusable-topics}.test.ts',
      'packages/transport-memory/src/log/{validation,producer-state,batch-check,record-walk}.test.ts',
      'packages/transport-memory/src/scenarios/{kafka-vectors,worked-example,restart}.test.ts',
    ],
    testTimeout: 10_000,
  },
});
