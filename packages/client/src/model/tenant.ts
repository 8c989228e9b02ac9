/** Reads the tenant of a delayed event as its consumers will, so that the outbox keeps apart the events of tenants that share a key. */
import { MessageHeaders } from '@sendonce/consumer';
import type { KeySource, KeyValue } from '@sendonce/consumer-dedup';
import { createKeyReader } from '@sendonce/consumer-dedup/internal';
import { ConfigError } from '@sendonce/foundation';
import { fail } from '@sendonce/foundation/option-reader';
import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import type { OutboxRecord } from '@sendonce/outbox';
import { tenantMark } from '@sendonce/outbox/internal';
import type { RecordBytes } from '@sendonce/producer-core';
import { dedupTenant } from './dedup-tenant.ts';

const bufferOf = (bytes: RecordBytes = null): Buffer | null => (bytes === null ? null : Buffer.from(bytes));

/**
 * Marks a delayed record with its tenant, if its topic's definition has a `dedup.tenant`. `content` is the event's value before any codec.
 * @throws {ConfigError} if the event has no tenant.
 */
export function withTenant(record: OutboxRecord, content: unknown): OutboxRecord {
  const source: KeySource | undefined = Object(content)[dedupTenant];
  if (source === undefined) return record;
  const { topic } = record;
  const headers = MessageHeaders.from(headerPairs(record.headers), ([name, value]) => [name, bufferOf(value)] as const);
  const [key, value] = [record.key, record.value].map(bufferOf);
  const message = { topic, sourceTopic: topic, key, value, headers, decodedValue: content };
  let cause: unknown;
  try {
    const tenant = createKeyReader(source, 'tenant')(message);
    if (tenant !== null) return Object.assign(record, { [tenantMark]: tenant });
  } catch (error) {
    cause = error;
  }
  throw new ConfigError(
    `dedup.tenant of topic "${topic}" finds no tenant in this delayed event, which could therefore replace another tenant's. Set the tenant's field or header in the event itself. Nothing was published.`,
    ['value', 'headers'],
    { cause },
  );
}

/** Returns the tenant that `cancel` is given, in the form in which {@link withTenant} reads it. @throws {ConfigError} */
export function readTenant(given: KeyValue | readonly KeyValue[] | undefined): Buffer {
  const parts = [given].flat().map((part) => () => part);
  let tenant: Buffer | null = null;
  try {
    tenant = createKeyReader(parts, 'tenant')({});
  } catch {
    // The reader's error would speak of a message's key.
  }
  return tenant ?? fail('tenant', 'text that is not blank, bytes, an integer, or a list of these', given);
}
