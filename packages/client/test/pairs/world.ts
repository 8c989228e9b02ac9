import { memoryStore } from '@sendonce/consumer-dedup';
import { createMemoryCluster } from '@sendonce/transport-memory';
import type { Case } from './dimensions.ts';
import { eventsOf, planWaves, topicsOf } from './events.ts';
import { nothingObserved } from './observed.ts';
import { recordingTelemetry } from './telemetry.ts';

export interface Servers {
  readonly postgresUrl: string;
  readonly redisUrl: string;
  /** Without real brokers, each story gets an in-memory cluster. */
  readonly brokers?: readonly string[];
}

/** Returns what the instances of one story's service share. Stories share the servers, so each has a schema and a prefix of its own. */
export function newWorld(given: Case, servers: Servers) {
  const schema = `pairs_${crypto.randomUUID().slice(0, 8)}`;
  const waves = planWaves(given);
  return {
    ...servers,
    ...recordingTelemetry(),
    kafka: servers.brokers ? { brokers: servers.brokers } : createMemoryCluster({ brokers: 1 }),
    memoryStore: memoryStore(),
    schema,
    prefixed: (topic: string) => `${schema}.${topic}`,
    unprefixed: (topic: string) => topic.replace(`${schema}.`, ''),
    topics: topicsOf(given.before).map((topic) => `${schema}.${topic}`),
    /** The pattern also matches the group's own retry and dead-letter topics, but not the follow-ups. */
    pattern: new RegExp(`^${schema}\\.`),
    groupId: `${schema}.billing`,
    deadLetterTopic: `${schema}.billing.dlq`,
    followUpTopic: `${schema}-invoices`,
    startedAt: new Date(Date.now() - 60_000),
    waves,
    events: eventsOf(waves.flat()),
    seen: nothingObserved(),
    stage: 'buggy' as 'buggy' | 'fixed' | 'replayed',
    /** How often the provider has refused each event. */
    refusals: new Map<string, number>(),
    /** A partition's name for each time that it was assigned. */
    assignments: [] as string[],
    /** The events for which the handler has returned. */
    finished: new Set<string>(),
  };
}

export type World = ReturnType<typeof newWorld>;
