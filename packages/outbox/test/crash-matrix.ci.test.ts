/**
 * Kills or freezes a relay or a writer process at each step, on real Postgres and Kafka, directly and through PgBouncer. Another relay
 * takes over, and the frozen process wakes. Every committed event must have one effect, in the order of its record key.
 * `crash-matrix.test.ts` runs two of these cases, on the in-memory broker.
 */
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
