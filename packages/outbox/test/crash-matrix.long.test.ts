import { relaySteps, testCrashes, writerSteps } from './crash-matrix.testkit.ts';

testCrashes(
  [...relaySteps, ...writerSteps].flatMap((step) =>
    (['SIGKILL', 'SIGSTOP'] as const).flatMap((signal) =>
      (['Postgres', 'PgBouncer'] as const).map((via) => ({ step, signal, via })),
    ),
  ),
);
