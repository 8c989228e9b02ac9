import { describe, expect, it } from 'vitest';
import { createDeduplicator } from './deduplicator.ts';
import { memoryStore } from './memory/memory-store.ts';
import { DedupConfigError } from './model/errors.ts';
import type { DedupStore } from './model/store.ts';
import type { DeduplicatorOptions } from './options.ts';
import { pgliteStore, postgresStore } from './postgres/index.ts';

const store = memoryStore();
const wrong = (options: object): readonly string[] => {
  try {
    createDeduplicator({ store, namespace: 'n', ...options } as DeduplicatorOptions<DedupStore>);
  } catch (error) {
    expect(error).toBeInstanceOf(DedupConfigError);
    return (error as DedupConfigError).fields;
  }
  throw new Error(`accepted: ${JSON.stringify(options)}`);
};

describe('invalid options are rejected by name', () => {
  it.each<[string, object, string[]]>([
    ['an unknown one', { retention: 5 }, ['retention']],
    ['no store', { store: undefined }, ['store']],
    ['an empty namespace', { namespace: '' }, ['namespace']],
    ['a namespace with NUL', { namespace: 'a\0b' }, ['namespace']],
    ['a namespace that is too long', { namespace: 'é'.repeat(51) }, ['namespace']],
    ['a retention that is not whole', { retentionMs: 1000.5 }, ['retentionMs']],
    ['a retention that is too short', { retentionMs: 999 }, ['retentionMs']],
    ['an endless retention', { retentionMs: Number.POSITIVE_INFINITY }, ['retentionMs']],
    ['a lease beyond what timers can hold', { leaseMs: 2 ** 31 }, ['leaseMs']],
    ['a lease longer than the retention (R4)', { leaseMs: 5000, retentionMs: 4000 }, ['leaseMs', 'retentionMs']],
    ['offsets where there are no transactions', { commitOffsets: true }, ['commitOffsets']],
    ['a wait that nobody waits', { onInProgress: 'report', waitMs: 5 }, ['waitMs', 'onInProgress']],
    ['an unknown choice', { onInProgress: 'skip' }, ['onInProgress']],
    ['another unknown choice', { onMissingKey: 'skip' }, ['onMissingKey']],
    ['text for a flag', { keepResult: 'yes' }, ['keepResult']],
    ['a logger that can’t warn', { logger: { info: () => {} } }, ['logger']],
    ['an unknown hook', { hooks: { onOutcomes: () => {} } }, ['hooks']],
    ['a fingerprint of no kind', { fingerprint: 'key' }, ['fingerprint']],
    ['a tenant of no kind', { tenant: { field: 'id' } }, ['tenant']],
    ['an unknown scope', { scope: 'partition' }, ['scope']],
    ['retries of retries', { originalTopics: { r2: 'r1', r1: 'payments' } }, ['originalTopics']],
    ['an original topic without a name', { originalTopics: { retry: {} } }, ['originalTopics']],
    ['original topics that have no effect', { scope: 'namespace', originalTopics: {} }, ['originalTopics', 'scope']],
    ['a key of no kind', { key: { field: 'id' } }, ['key']],
  ])('%s', (_, options, fields) => {
    expect(wrong(options)).toEqual(fields);
  });
});

describe('a store', () => {
  it('without its database is rejected on creation', () => {
    expect(() => postgresStore({} as never)).toThrow(/pool: must be pg's Pool/);
    expect(() => pgliteStore({} as never)).toThrow(/db: must be PGlite's database/);
  });

  it('that is unreachable reports why, without text that could contain a secret', async () => {
    const refused = Object.assign(new Error('postgres://ledger:secret@db'), { code: 'ECONNREFUSED' });
    const unreachable = postgresStore({ pool: { connect: () => Promise.reject(refused) } as never });
    await expect(unreachable.ensureSchema()).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: 'the database is unreachable (ECONNREFUSED); nothing was committed',
    });
  });
});
