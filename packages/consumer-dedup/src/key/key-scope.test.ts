import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { memoryStore } from '../memory/memory-store.ts';
import type { OriginalTopic } from '../model/message.ts';
import type { LeaseStore } from '../model/store.ts';
import type { DeduplicatorOptions } from '../options.ts';
import { createKeyScope } from './key-scope.ts';

interface Sent {
  readonly topic?: string;
  readonly key?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Processes messages with the same payload, one after the other, and returns their statuses. */
async function statuses(options: Partial<DeduplicatorOptions<LeaseStore>>, messages: readonly Sent[]) {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger', ...options });
  const found: string[] = [];
  for (const [offset, { topic = 'payments', key = 'order-7', headers = {} }] of messages.entries()) {
    const message = { topic, partition: 0, offset, value: '{"amount":2000}' };
    const outcome = await dedup.process(
      { ...message, headers: { 'idempotency-key': key, ...headers } },
      () => undefined,
    );
    found.push(outcome.status === 'failed' ? (outcome.error as Error).message : outcome.status);
  }
  return found;
}

describe('D1: the scope of an idempotency key', () => {
  it('by default, the same idempotency key in another topic is not a duplicate', async () => {
    expect(await statuses({}, [{}, { topic: 'refunds' }, {}])).toEqual(['processed', 'processed', 'duplicate']);
  });

  it("with scope: 'namespace', the same idempotency key in another topic is a duplicate", async () => {
    expect(await statuses({ scope: 'namespace' }, [{}, { topic: 'refunds' }])).toEqual(['processed', 'duplicate']);
  });

  it('an event in a retry or dead-letter topic is deduplicated as an event of the original topic that the originalTopics option gives', async () => {
    const originalTopics = { 'payments.retry': 'payments', failed: { header: 'original-topic' } };
    const deadLettered = (original: string) => ({ topic: 'failed', headers: { 'original-topic': original } });
    const messages = [
      {},
      { topic: 'payments.retry' },
      deadLettered('payments'),
      deadLettered('refunds'),
      { topic: 'refunds' },
    ];
    expect(await statuses({ originalTopics }, messages)).toEqual([
      'processed',
      'duplicate',
      'duplicate',
      'processed',
      'duplicate',
    ]);
  });

  it('an event that is passed to process() with originalTopic is deduplicated as an event of that original topic', async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger' });
    const message = { partition: 0, offset: 0, headers: { 'idempotency-key': 'order-7', from: 'payments' } };
    const retried = { topic: 'payments.retry', partition: 0, originalTopic: { header: 'from' } };
    expect((await dedup.process({ ...message, topic: 'payments.retry' }, () => {}, retried)).status).toBe('processed');
    expect((await dedup.process({ ...message, topic: 'payments' }, () => {})).status).toBe('duplicate');
  });

  it('the deduplicator ignores an original-topic header in a topic that originalTopics does not list', async () => {
    const originalTopics = { failed: { header: 'original-topic' } };
    const forged = { topic: 'refunds', headers: { 'original-topic': 'payments' } };
    expect(await statuses({ originalTopics }, [forged, {}])).toEqual(['processed', 'processed']);
  });

  it('a dead letter that lacks the header configured in originalTopics fails with an error that names the header', async () => {
    const originalTopics = { failed: { header: 'original-topic' } };
    expect(await statuses({ originalTopics }, [{ topic: 'failed' }])).toEqual([
      expect.stringMatching(/"original-topic" does not name exactly one original topic/),
    ]);
  });
});

describe('D1: with the tenant option', () => {
  const tenant = { header: 'tenant' } as const;
  const of = (name: string): Sent => ({ headers: { tenant: name } });

  it('the same idempotency key from two tenants is not a duplicate', async () => {
    expect(await statuses({ tenant }, [of('attacker'), of('victim'), of('victim')])).toEqual([
      'processed',
      'processed',
      'duplicate',
    ]);
  });

  it('an event without a tenant fails with an error that says so', async () => {
    expect(await statuses({ tenant }, [{}])).toEqual([expect.stringMatching(/has no tenant/)]);
  });
});

it('D1: the deduplicator stores a dead letter’s idempotency key under the original topic, even after the dead letter has moved to a retry topic', () => {
  const headers = { 'parked-topic': 'payments', 'delayed-topic': 'failed' };
  for (const original of ['payments', { header: 'parked-topic' }]) {
    const scope = createKeyScope({ scope: 'topic', tenant: undefined, originalTopics: { failed: original } });
    const stored = (topic: string, given?: OriginalTopic) =>
      String(scope(Buffer.from('key'), { headers }, topic, given));
    expect(stored('failed')).toBe('payments//key');
    expect(stored('failed.retry', { header: 'delayed-topic' })).toBe('payments//key');
  }
});

it('D1: stored keys are equal only if topic, tenant and idempotency key are all equal, even when these contain slashes', async () => {
  const part = fc.oneof(
    fc.string({ unit: 'binary', minLength: 1, maxLength: 5 }),
    fc.constantFrom('/', 'a', 'a/', '//'),
  );
  const stored = ([topic, tenant, key]: readonly [string, string | null, string]): string => {
    const scope = createKeyScope({
      scope: 'topic',
      tenant: tenant === null ? undefined : () => tenant,
      originalTopics: {},
    });
    return scope(Buffer.from(key), {}, topic).toString('latin1');
  };
  const scoped = fc.tuple(part, fc.option(part.filter((tenant) => /[^\s\u0085\u200b\u2060]/.test(tenant))), part);
  await fc.assert(
    fc.property(scoped, scoped, (a, b) => {
      expect(stored(a) === stored(b)).toBe(JSON.stringify(a) === JSON.stringify(b));
    }),
  );
  expect(stored(['a//b', null, 'c'])).not.toBe(stored(['a', null, 'b//c']));
  expect(stored(['payments', 'a/b', 'c'])).not.toBe(stored(['payments', 'a', 'b/c']));
  expect(stored(['payments', null, 'order-7'])).toBe('payments//order-7');
  expect(stored(['payments', 'acme', 'order-7'])).toBe('payments/acme/order-7');
});
