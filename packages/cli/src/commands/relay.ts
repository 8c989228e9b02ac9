import { once } from 'node:events';
import { createClient } from '@sendonce/client';
import { ConfigError } from '@sendonce/foundation';
import type { CompressionName } from '@sendonce/kafka-protocol/record-batch';
import { connectionOf } from '../command-line/connection.ts';
import { howToSetPostgres, openPostgres, type PostgresFlags } from '../databases/postgres.ts';
import { advised, type Session } from '../model/session.ts';

export interface RelayFlags extends PostgresFlags {
  readonly compression?: CompressionName;
  readonly maxRequestSize?: number;
}

export type Log = (level: 'info' | 'warn', message: string) => void;

/** Publishes the outbox until `stop` aborts, and then hands over the lease. Outages of Kafka and Postgres are logged and waited out. */
export async function relay(flags: RelayFlags, session: Session, log: Log, stop: AbortSignal): Promise<void> {
  const { producer, outbox, relay: relayOptions, telemetry } = session.config ?? {};
  const { compression = producer?.compression, maxRequestSize = producer?.maxRequestSize } = flags;
  const { schema, outboxTable: table } = flags;
  await using pool = await openPostgres(flags, session);
  if (pool === null) throw new ConfigError(howToSetPostgres, ['postgres']);
  const { createTransport } = await connectionOf(session, 'sendonce-relay');
  await using _client = await createClient({
    kafka: { transport: createTransport },
    postgres: pool,
    schema,
    // With a mistyped database, it would create an empty outbox and look healthy.
    migrate: false,
    outbox: { ...outbox, table },
    producer: { ...producer, compression, maxRequestSize },
    // A service has `relay: false` because this command is its relay.
    relay: relayOptions || undefined,
    telemetry,
    logger: {
      info: (message: string) => log('info', advised(session, message)),
      warn: (message: string) => log('warn', advised(session, message)),
    },
  });
  if (!stop.aborted) await once(stop, 'abort');
}
