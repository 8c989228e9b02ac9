import { ConfigError, withSummary } from '@sendonce/foundation';

/** Refuses what would write to Kafka. `alternative` says how to do without, and `fields` names the options that ask for the write. */
export function refuseWrite(what: string, alternative: string, fields: readonly string[] = []): never {
  throw withSummary(
    new ConfigError(
      `${what} needs to write to Kafka, but this client has readOnlyKafka. ${alternative}, or remove readOnlyKafka.`,
      [...fields, 'readOnlyKafka'],
    ),
  );
}

/** Refuses events that no relay is known to send, which could otherwise stay in the outbox unnoticed. */
export function refuseEvents(what: string, hasOutbox: boolean): never {
  return refuseWrite(what, hasOutbox ? 'Pass relay: false if another process relays the outbox' : 'Use another client');
}

/** Whether the client must refuse to publish. With `relay: false`, another process sends the events of its outbox. */
export function refusesEvents(settings: {
  readonly readOnlyKafka: boolean;
  readonly postgres: unknown;
  readonly relay: unknown;
}): boolean {
  return settings.readOnlyKafka && (settings.postgres === undefined || settings.relay !== false);
}
