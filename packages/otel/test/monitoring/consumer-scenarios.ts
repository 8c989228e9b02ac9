import { createConsumer, NotYetError } from '@sendonce/consumer';
import { fail } from '../../src/testkit/consumer-causes.testkit.ts';
import {
  connected,
  deduplicator,
  ledger,
  patientDedup,
  payment,
  sendFromOutside,
  setPaused,
  startClient,
  startConsumer,
} from './parts.ts';
import { about, perSecond, type Scenario } from './scenario.ts';

const unknownMemberId = 25;
const leaderNotAvailable = 5;
const hourMs = 3_600_000;

function notYet(): never {
  throw new NotYetError('The bank is closed.', { delayMs: 120_000 });
}

export const consumerScenarios: Readonly<Record<string, Scenario>> = {
  'a handler fails twice, and then succeeds': {
    async burst(process) {
      await sendFromOutside(process.world, [payment]);
      let attempts = 0;
      const consumer = await startConsumer(process, {
        handle: () => (++attempts < 3 ? fail() : process.world.wait(200)),
      });
      await process.world.wait(20_000);
      await consumer.close();
    },
    alerts: [],
    panels: { 'Attempts and retries': [perSecond(3), perSecond(2)], 'Processing time, p99': [[0.1, 0.25]] },
  },
  'events are dead-lettered': {
    burst: ['Dead letters'],
    alerts: ['SendonceDeadLetters'],
    panels: { 'Dead letters and skipped messages': [3, null] },
  },
  'events are skipped': {
    burst: ['Skipped events'],
    alerts: ['SendonceMessagesSkipped'],
    panels: { 'Dead letters and skipped messages': [null, 3] },
  },
  'retention deletes unread events before a consumer starts': {
    burst: ['Unread events deleted'],
    alerts: ['SendonceMessagesMissed'],
    panels: {},
  },
  'the group coordinator removes a consumer from its group': {
    async burst(process) {
      const consumer = await startConsumer(process);
      await process.world.wait(10_000);
      process.world.cluster.faults.injectError(unknownMemberId, { api: 'consumerGroupHeartbeat' });
      await process.world.wait(15_000);
      await consumer.close();
    },
    alerts: ['SendoncePartitionsLost'],
    panels: { Rebalances: [2] },
  },
  'a handler commits without the result of a call': {
    async burst(process) {
      const { world } = process;
      await sendFromOutside(world, [payment]);
      const client = await startClient(process);
      await client.consume({
        ...ledger,
        runtime: world.runtime,
        dedup: patientDedup,
        handle: (_event, { call }) => call('charge', fail).catch(() => {}),
      });
      await world.wait(20_000);
      await client.close();
    },
    alerts: ['SendonceCallsUnsettled'],
    panels: { 'Unsettled calls': [1, 1, null] },
  },
  'a handler skips its rate-limited call, and its event is given up': {
    async burst(process) {
      const { world } = process;
      await sendFromOutside(world, [payment]);
      const client = await startClient(process);
      await client.consume({
        ...ledger,
        runtime: world.runtime,
        dedup: patientDedup,
        deadLetterTopic: 'failed',
        attempts: 2,
        async handle(_event, { call, attempt }) {
          if (attempt === 1) await call('pay', () => 1, { rateLimit: { provider: 'bank', perSecond: 1 } }).then(fail);
        },
        onGiveUp: (_event, { earlierCalls }) => void earlierCalls(),
      });
      await world.wait(20_000);
      await client.close();
    },
    alerts: [],
    panels: { 'Given up': [1], 'Rate limits': [perSecond(1)], 'Unsettled calls': [null, null, 1] },
  },
  'a partition waits for the morning, and the lag grows': {
    async start(process) {
      const { world } = process;
      await startConsumer(process, { handle: () => (world.isFaulty ? notYet() : undefined) });
      process.repeat(30_000, () => sendFromOutside(world, [{ ...payment, partition: 0 }]));
    },
    begin: (world) => sendFromOutside(world, Array(1_100).fill({ ...payment, partition: 0 })),
    alerts: [],
    panels: { Lag: [[1_150, 1_200]], Partitions: [2, 0, 0], Members: [1, 1], Waits: [1, [1_150, 1_200], null] },
  },
  'an operator pauses a group with a failing event, and the lag grows': {
    async start(process) {
      const { world } = process;
      await startConsumer(process, { handle: () => (world.isFaulty ? fail() : undefined) });
      process.repeat(30_000, () => sendFromOutside(world, [{ ...payment, partition: 0 }]));
    },
    async begin(world) {
      await sendFromOutside(world, Array(1_100).fill({ ...payment, partition: 0 }));
      await setPaused(world, true);
    },
    end: (world) => setPaused(world, false),
    alerts: ['SendonceConsumerPaused'],
    panels: { Partitions: [2, 0, 0], Members: [1, 1], Waits: [null, [1_150, 1_200], null, 2] },
  },
  'a partition is blocked beside one that waits': {
    async start(process) {
      const { world } = process;
      await startConsumer(process, {
        handle: ({ partition }) => (world.isFaulty ? [fail, notYet][partition]!() : undefined),
      });
      process.repeat(30_000, () => sendFromOutside(world, [{ ...payment, partition: 0 }]));
    },
    begin: (world) =>
      sendFromOutside(world, [...Array(1_100).fill({ ...payment, partition: 0 }), { ...payment, partition: 1 }]),
    alerts: ['SendonceConsumerBlocked', 'SendonceConsumerLagGrowing'],
    panels: { Partitions: [2, 1, 0], Waits: [1, 1, null] },
  },
  'a held key has waited for the morning for thirteen hours': {
    start: (process) =>
      startConsumer(process, { holdKeys: true, handle: () => (process.world.isFaulty ? notYet() : undefined) }),
    begin: (world) => sendFromOutside(world, [{ ...payment, key: 'account-7', timestamp: Date.now() - 13 * hourMs }]),
    alerts: [],
    panels: { Waits: [null, null, 1] },
  },
  'the deduplication store is unavailable': {
    burst: ['Store unavailable'],
    alerts: ['SendonceDedupStoreErrors'],
    panels: { 'Store errors': [1] },
  },
  'an idempotency key is reused for different content': {
    burst: ['Key conflict'],
    alerts: ['SendonceDedupConflicts'],
    panels: { 'Messages by outcome': [perSecond(1)] },
  },
  'a handler outlives its lease': {
    burst: ['Lease expired'],
    alerts: ['SendonceLeasesLost'],
    panels: { Leases: [1, 1] },
  },
  'an event blocks its partition, and the lag grows': {
    async start(process) {
      const { world } = process;
      await startConsumer(process, { handle: () => (world.isFaulty ? fail() : undefined) });
      process.repeat(30_000, () => sendFromOutside(world, [{ ...payment, partition: 0 }]));
    },
    begin: (world) => sendFromOutside(world, Array(1_100).fill({ ...payment, partition: 0 })),
    alerts: ['SendonceConsumerBlocked', 'SendonceConsumerLagGrowing'],
    panels: { Lag: [[1_150, 1_200]], Partitions: [2, 1, 0] },
  },
  'a consumer catches up on a backlog': {
    start: (process) => startConsumer(process, { handle: () => process.world.wait(1_500) }),
    begin: (world) => sendFromOutside(world, Array(2_600).fill({ ...payment, partition: 0 })),
    alerts: [],
    panels: { Lag: [[1_001, 2_600]] },
  },
  'the partitions have no leader': {
    start: (process) => startConsumer(process),
    begin({ cluster }) {
      cluster.faults.injectError(leaderNotAvailable, { api: 'fetch', times: Number.POSITIVE_INFINITY });
      cluster.faults.injectError(leaderNotAvailable, { api: 'listOffsets', times: Number.POSITIVE_INFINITY });
    },
    end: ({ cluster }) => cluster.faults.clear(),
    alerts: ['SendonceConsumerLagUnknown', 'SendonceConsumerBlocked', 'SendonceConsumerNotReady'],
    panels: { Partitions: [2, null, 2], Members: [1, 0] },
  },
  'a held key’s event is thirteen hours old': {
    start: (process) =>
      startConsumer(process, { holdKeys: true, handle: () => (process.world.isFaulty ? fail() : undefined) }),
    begin: (world) => sendFromOutside(world, [{ ...payment, key: 'account-7', timestamp: Date.now() - 13 * hourMs }]),
    alerts: ['SendonceKeysWaiting', 'SendonceWaitingMessageOld'],
    panels: { 'Waiting keys': [1], 'Oldest waiting message': [[13 * 3_600, 14 * 3_600]] },
  },
  'a consumer keeps joining and leaving its group': {
    async start(process) {
      const { world } = process;
      await startConsumer(process);
      process.repeat(30_000, async () => {
        if (!world.isFaulty) return;
        await using _member = await createConsumer({ ...connected(world), ...ledger, handle() {} });
        await world.wait(20_000);
      });
    },
    alerts: ['SendonceRebalancesFrequent'],
    panels: { Rebalances: [[4, 10]] },
  },
  'a producer sends each event twice': {
    async start(process) {
      const { world } = process;
      await startConsumer(process, { dedup: deduplicator(process) });
      process.repeat(15_000, () => {
        const event = { ...payment, partition: 0, headers: { 'idempotency-key': `payment-${Date.now()}` } };
        return sendFromOutside(world, world.isFaulty ? [event, event] : [event]);
      });
    },
    alerts: ['SendonceDuplicateRatioHigh'],
    panels: { 'Duplicate ratio': [about(0.5)], 'Messages by outcome': [about(1 / 15)] },
  },
};
