import type { ConsumerHealth } from '@sendonce/consumer';
import type { RelayHealth } from '@sendonce/outbox';
import type { ProducerHealth } from '@sendonce/producer-core';
import type { DatabaseHealth } from './database/probe.ts';

export type ClientState = 'running' | 'closing' | 'closed';

/** Plain JSON, for health endpoints. A part that the client does not have is `null`. */
export interface ClientHealth {
  /** False once the client is closed, or an internal error has stopped a consumer. An outage does not change it, since a restart would not help. */
  readonly isLive: boolean;
  /**
   * Whether the service can accept work: its databases are available, it may use the outbox, and it is not closing. Kafka's availability
   * counts only without `postgres`, since the outbox keeps events during an outage.
   */
  readonly isReady: boolean;
  /** Every current problem, also those that leave `isReady` true. Empty when all is well. */
  readonly reasons: readonly string[];
  readonly state: ClientState;
  readonly postgres: DatabaseHealth | null;
  readonly redis: DatabaseHealth | null;
  readonly producer: ProducerHealth;
  readonly relay: RelayHealth | null;
  readonly consumers: readonly (ConsumerHealth & { readonly groupId: string })[];
}

/** Whether an internal error has closed the consumer. Its reason for being closed is then also among its incidents. */
function hasCrashed({ state, reason, incidents }: ConsumerHealth): boolean {
  return state === 'closed' && incidents.some((incident) => incident.reason === reason);
}

/**
 * Returns a consumer's problems. A problem's text does not say where it occurs, so it is prefixed with the name of its source, such as a
 * partition. General sources, such as "the group", are not named.
 */
function reasonsOf({ reason, blocked, partitions }: ConsumerHealth): string[] {
  const located = blocked.map(({ name, reason: each }) => (name.startsWith('the ') ? each : `${name}: ${each}`));
  if (reason === null || blocked.some((each) => each.reason === reason)) return [...new Set(located)];
  const stopped = partitions.find(({ standstill }) => standstill?.reason === reason);
  return [...new Set([stopped ? `partition ${stopped.topic}-${stopped.partition}: ${reason}` : reason, ...located])];
}

/**
 * Describes each partition in which record keys are held back (option `holdKeys`) because a failed message waits for its retry. The keys
 * are not named, since these texts are logged and keys may be personal data.
 */
function waitingKeysOf({ partitions }: ConsumerHealth): string[] {
  return partitions.flatMap(({ topic, partition, waitingKeys = [] }) => {
    const [oldest] = waitingKeys;
    if (oldest === undefined) return [];
    const count = waitingKeys.length === 1 ? '1 key waits' : `${waitingKeys.length} keys wait`;
    return `${count} for a retry. The oldest message is ${topic}:${partition}:${oldest.offset}, of ${oldest.since}, and fails with ${oldest.code}.`;
  });
}

interface HealthFacts extends Omit<ClientHealth, 'isLive' | 'isReady' | 'reasons'> {
  /** Why the outbox refuses this client's events, or `null` if it accepts them. */
  readonly refusal: string | null;
  readonly idleTransactions: string | null;
  readonly lockWait: string | null;
  readonly lateWork: string | null;
}

export function healthOf({ refusal, idleTransactions, lockWait, lateWork, ...parts }: HealthFacts): ClientHealth {
  const { state, postgres, redis, producer, relay, consumers } = parts;
  if (state !== 'running')
    return { isLive: state !== 'closed', isReady: false, reasons: [`The client is ${state}.`], ...parts };
  const ofKafka = producer.canSend ? null : `Kafka: ${producer.reason}`;
  // The relay's reason repeats any problem of the producer or of Postgres, so it is shown only if they have none.
  const ofRelay =
    refusal ?? (ofKafka === null && postgres?.isAvailable && relay?.state !== 'starting' ? relay?.reason : null);
  const ofConsumers = consumers
    .filter((each) => each.state !== 'closed' || hasCrashed(each))
    .flatMap((consumer) =>
      [...reasonsOf(consumer), ...waitingKeysOf(consumer)].map((reason) => `Group ${consumer.groupId}: ${reason}`),
    );
  const reasons = [
    postgres?.reason,
    idleTransactions,
    lockWait,
    redis?.reason,
    ofKafka,
    ofRelay && `Outbox: ${ofRelay}`,
    ...ofConsumers,
    lateWork,
  ];
  return {
    isLive: !consumers.some(hasCrashed),
    isReady: refusal === null && (postgres?.isAvailable ?? producer.canSend) && (redis?.isAvailable ?? true),
    reasons: reasons.filter((each) => typeof each === 'string'),
    ...parts,
  };
}
