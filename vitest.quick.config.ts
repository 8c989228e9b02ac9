import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import config, { unit } from './vitest.config.ts';

/** The unit tests that `npm run test:quick` leaves out, so that it ends within a minute on two cores. A new test is quick unless it is here. */
const slow = [
  // These run whole clients through long stories.
  'tests/simulation/**',
  'packages/{client,consumer}/src/scenarios/**',
  'packages/consumer/src/operations/topics/**',
  'apps/payments-demo/src/system/**',
  // These start PGlite, other processes, or clients that wait on real sockets.
  'packages/consumer-dedup/src/postgres/**',
  'packages/transport-memory/src/{wire,conformance}/**',
  'packages/transport-kafka/src/connection/{abandoned,silent}-connection.test.ts',
  'packages/nestjs/**',
  'scripts/{docs/examples,test-counts}.test.ts',
  '**/process-lifetime.test.ts',
  // These compute many cases.
  '**/*-vectors.test.ts',
  'packages/kafka-protocol/src/messages/round-trip.test.ts',
  'packages/otel/src/producer/balance.test.ts',
];

export default defineConfig({
  ...config,
  test: {
    ...config.test,
    // These tests hardly wait, and each further worker loads and compiles the libraries again.
    maxWorkers: availableParallelism(),
    projects: [{ extends: true, test: { ...unit, exclude: [...unit.exclude, ...slow] } }],
  },
});
