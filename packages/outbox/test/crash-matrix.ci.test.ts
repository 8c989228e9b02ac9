import { startKafka } from '@sendonce/test-services';
import { relaySteps, testCrashes, writerSteps } from './crash-matrix.testkit.ts';

testCrashes(
  startKafka,
  [...relaySteps, ...writerSteps].flatMap((step) =>
    (['SIGKILL', 'SIGSTOP'] as const).flatMap((signal) =>
      (['Postgres', 'PgBouncer'] as const).map((via) => ({ step, signal, via })),
    ),
  ),
);
