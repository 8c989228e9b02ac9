import type { Acks, Transport } from '@sendonce/kafka-protocol/transport';

/** The settings that determine the delivery guarantees. */
export interface DeliverySettings {
  readonly idempotence: boolean;
  readonly acks: Acks;
  readonly maxInFlight: number;
  readonly deliveryTimeoutMs: number;
  readonly producerIdExpirationMs: number;
  readonly transport: Pick<Transport, 'limits'>;
  readonly transactionalId?: string | undefined;
}

/** The delivery guarantees of a producer's settings, as values and as text. */
export interface Guarantees {
  /** The value of the option `idempotence`. */
  readonly idempotence: boolean;
  /** The value of the option `acks`. */
  readonly acks: string;
  /** The value of the option `maxInFlight`. */
  readonly maxInFlight: number;
  /** The value of the option `deliveryTimeoutMs`. */
  readonly deliveryTimeoutMs: number;
  /**
   * Whether an acknowledged record is written exactly once and in order, per partition and producer session. That needs
   * idempotence, and producer state that outlives the delivery timeout.
   */
  readonly exactlyOncePerSession: boolean;
  /** Whether retries keep the order of a partition's records. */
  readonly ordered: boolean;
  /** The guarantees, as human-readable sentences. */
  readonly promises: readonly string[];
  /** What is not guaranteed, as human-readable sentences. */
  readonly limits: readonly string[];
}

/** How these settings guarantee less than the defaults. */
function weaknessesOf(settings: DeliverySettings): string[] {
  const { idempotence, acks, maxInFlight, deliveryTimeoutMs, producerIdExpirationMs } = settings;
  const limits: string[] = [];
  if (!idempotence) {
    limits.push('idempotence is off: a retry can store a record twice.');
    if (maxInFlight > 1)
      limits.push(`maxInFlight is ${maxInFlight} without idempotence: a retry can change the order.`);
    if (acks === 'leader')
      limits.push("acks is 'leader': a record can be lost with its leader after it was acknowledged.");
    if (acks === 'none') limits.push("acks is 'none': a record can be lost at any time without an error.");
  } else if (producerIdExpirationMs <= deliveryTimeoutMs) {
    limits.push(
      `producerIdExpirationMs (${producerIdExpirationMs} ms) is not above deliveryTimeoutMs (${deliveryTimeoutMs} ms): the producer state may expire while a record is retried, so that it is stored twice. Raise the broker's producer.id.expiration.ms, or lower deliveryTimeoutMs.`,
    );
  }
  return limits;
}

export function guaranteesOf(settings: DeliverySettings): Guarantees {
  const { idempotence, acks, maxInFlight, deliveryTimeoutMs, producerIdExpirationMs, transactionalId, transport } =
    settings;
  const exactlyOncePerSession = idempotence && producerIdExpirationMs > deliveryTimeoutMs;
  const promises: string[] = [];
  const limits = weaknessesOf(settings);
  if (idempotence) {
    if (exactlyOncePerSession) {
      promises.push(
        'An acknowledged record is stored exactly once, in send order, per partition and producer session.',
        'A failed record is stored at most once; its error says whether it may have been stored.',
      );
    } else {
      promises.push('An acknowledged record is stored at least once.');
    }
    limits.push(
      'Duplicates from a producer restart (a new session) or from a resend by the application are not detected: deduplicate those by an idempotency key.',
      `The broker expires producer state when the producer's last record in a partition has a timestamp older than producerIdExpirationMs (${producerIdExpirationMs} ms). A duplicate that arrives later, as a retry of an old record or a delayed request, is stored twice.`,
      'An unclean leader election can lose acknowledged records; the data-loss-suspected event reports it when it is detected.',
    );
  } else {
    promises.push(
      acks === 'none'
        ? 'Records are written to the connection without acknowledgement.'
        : `An acknowledged record is stored at least once (acks: '${acks}').`,
    );
  }
  if (acks === 'all') {
    limits.push(
      "Brokers acknowledge a record before it is flushed to disk. With min.insync.replicas=1, Kafka's default, it can be lost with a single broker; with 2, when all in-sync replicas lose power at once.",
    );
  }
  if (transactionalId !== undefined) {
    promises.push(
      "A transaction's records and consumed offsets are committed atomically: read_committed consumers see all of it or none.",
    );
    limits.push(
      'Nothing outside Kafka takes part in a transaction: deduplicate effects in a database by an idempotency key.',
    );
  }
  limits.push(...(transport.limits ?? []));
  promises.push(
    `Every send succeeds or fails within deliveryTimeoutMs (${deliveryTimeoutMs} ms) once it is in a batch.`,
  );
  return {
    idempotence,
    acks,
    maxInFlight,
    deliveryTimeoutMs,
    exactlyOncePerSession,
    ordered: idempotence || maxInFlight === 1,
    promises,
    limits,
  };
}

/** The start-up log line. It names only risks that the settings add; `producer.guarantees` has the full list. */
export function startupReport(settings: DeliverySettings & { readonly clientId: string }): string {
  const { clientId, idempotence, acks, maxInFlight, transport } = settings;
  return [
    `sendonce producer ${clientId}: idempotence ${idempotence ? 'on' : 'OFF'}, acks ${acks}, maxInFlight ${maxInFlight}.`,
    ...weaknessesOf(settings),
    ...(transport.limits ?? []),
  ].join(' ');
}
