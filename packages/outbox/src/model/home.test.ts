import { expect, it } from 'vitest';
import { clusterFrom, type Home, judge, type KafkaCluster } from './home.ts';

const at = (clusterId: string | undefined, host: string, port = 9092) =>
  clusterFrom({ clusterId, brokers: [{ brokerId: 1, host, port }] });
const clusters = {
  production: at('P', 'kafka.example'),
  replaced: at('R', 'kafka.example'),
  docker: at('D', 'localhost'),
  reset: at('E', 'localhost'),
  otherPort: at('F', '127.0.0.1', 9093),
  memory: at('memory-1', 'broker-1'),
  nextTest: at('memory-2', '127.0.0.1', 4000),
  withoutId: at(undefined, 'kafka.example'),
  seeded: clusterFrom({ clusterId: 'P' }),
  none: null,
} satisfies Record<string, KafkaCluster | null>;

// `running` has passed the check with this home, `displaced` with another cluster, and `stranger` with another ID.
it.each([
  ['production', 'production', 'events lease', 'at-home'],
  ['production', 'withoutId', 'events lease', 'at-home'],
  ['none', 'withoutId', 'events', 'at-home'],
  ['none', 'production', 'events lease', 'record'],
  ['seeded', 'production', '', 'record'],
  ['production', 'replaced', '', 'other-cluster'],
  ['production', 'docker', '', 'other-cluster'],
  ['docker', 'production', '', 'other-cluster'],
  ['docker', 'reset', 'events', 'record'],
  ['docker', 'reset', 'lease', 'other-cluster'],
  ['docker', 'otherPort', '', 'record'],
  ['docker', 'otherPort', 'events', 'other-cluster'],
  ['docker', 'memory', 'events', 'other-cluster'],
  ['memory', 'nextTest', 'events', 'record'],
  ['production', 'production', 'copy events', 'copy-with-events'],
  ['memory', 'nextTest', 'copy events', 'copy-with-events'],
  ['production', 'replaced', 'copy lease', 'record-anew'],
  ['none', 'production', 'copy events', 'record-anew'],
  ['production', 'production', 'running copy events lease', 'record'],
  ['production', 'replaced', 'running events lease', 'record'],
  ['production', 'docker', 'running', 'other-cluster'],
  ['production', 'replaced', 'displaced', 'other-cluster'],
  ['production', 'production', 'stranger copy events', 'copy-with-events'],
] as const)('O5: an outbox of %s, met from %s with "%s": %s', async (recorded, own, facts, verdict) => {
  const has = (fact: string) => facts.includes(fact);
  const home: Home = { id: 'a', isCopy: has('copy'), database: 'shop', cluster: clusters[recorded] };
  const admitted =
    (has('running') && home) ||
    (has('displaced') && { ...home, cluster: clusters[own] }) ||
    (has('stranger') && { ...home, id: 'b' }) ||
    null;
  const use = { hasEvents: async () => has('events'), isLeaseRenewed: async () => has('lease') };
  expect(await judge(home, clusters[own], admitted, use)).toBe(verdict);
});
