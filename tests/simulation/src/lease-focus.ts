import type { Focus } from './plan.ts';

/** Every kind of fault, beside relays that lose their lease. */
export const withRelays: Focus = { workload: { leaseGapMs: 400 } };

/** Faults that a patient producer survives, so that only a withdrawal could fail one of the application's records. */
export const withRelaysAndNoFailure: Focus = {
  isSurvivable: true,
  faultGapsMs: {
    loseRequest: 400,
    loseReply: 400,
    resetBefore: 600,
    resetAfter: 600,
    delayReply: 300,
    moveLeader: 900,
  },
  durationMs: 4_000,
  cluster: {
    brokers: 3,
    producerIdExpirationMs: 86_400_000,
    topics: [
      {
        name: 'topic-0',
        partitions: 2,
        replicationFactor: 3,
        minInsyncReplicas: 1,
        segmentBytes: 50_000,
        maxMessageBytes: 1_048_588,
        timestampType: 'CreateTime',
      },
    ],
  },
  producer: { idempotence: true, deliveryTimeoutMs: 120_000, maxBlockMs: 120_000, bufferMemory: 33_554_432 },
  workload: { leaseGapMs: 300, gapMs: 30, burstMax: 5, restart: 0, crash: 0, freeze: 0, flush: 0, idle: 0 },
};
