/** A transactional outbox for Postgres and Kafka. */

export type { ErrorCode, WarningCode } from '@sendonce/foundation';
export type { OutboxClient } from '@sendonce/postgres';
export type { OutboxCancelOptions, OutboxRecord } from './model/delay.ts';
export { type AddOptions, deriveIdempotencyKey } from './model/derived-key.ts';
export type { BlockedTopic, RelayHealth, RelayState } from './model/health.ts';
export type { OutboxHooks, RelayedRow, RelayInfo } from './model/hooks.ts';
export type { FailedRow, OutboxSchema, OutboxStats, RowSelector } from './model/rows.ts';
export type { OutboxOptions, RelayOptions } from './options.ts';
export { createOutbox, type Outbox, outboxSchemaSql } from './outbox.ts';
export type { OutboxPGlite, OutboxPool } from './postgres/run-statements.ts';
export type { OutboxRelay, RelayCloseOptions, RelayFlushOptions } from './relay/relay.ts';
