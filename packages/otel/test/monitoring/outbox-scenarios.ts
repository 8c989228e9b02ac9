import { addRow, payment, startRelay } from './parts.ts';
import type { Scenario } from './scenario.ts';

export const outboxScenarios: Readonly<Record<string, Scenario>> = {
  'no relay reaches Postgres': {
    hasPeer: true,
    start: (process) => startRelay(process, () => !process.world.isFaulty),
    alerts: ['SendonceOutboxStopped'],
    panels: { Relays: [0, 0] },
  },
  'one outbox event has an invalid partition, and another’s topic is missing': {
    start: startRelay,
    async begin(world) {
      await addRow(world, { ...payment, partition: 9 });
      await addRow(world, { ...payment, topic: 'refunds' });
    },
    async end({ cluster, db }) {
      cluster.createTopic('refunds');
      await db.exec('DELETE FROM sendonce_outbox WHERE failed_at IS NOT NULL');
    },
    alerts: ['SendonceOutboxRowsFailed', 'SendonceOutboxBehind', 'SendonceRecordsFailed', 'SendonceSlowSends'],
    panels: { Backlog: [2, 1, 0], 'Oldest row': [[28 * 60, 41 * 60]], Relays: [1, 1] },
  },
};
