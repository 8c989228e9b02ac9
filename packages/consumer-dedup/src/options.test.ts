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

describe('createDeduplicator throws a DedupConfigError that names the invalid option', () => {
  it.each<[string, object, string[]]>([
    ['an unknown option', { retention: 5 }, ['retention']],
    ['no store', { store: undefined }, ['store']],
    ['an empty namespace', { namespace: '' }, ['namespace']],
    ['a namespace that contains a NUL character', { namespace: 'a\0b' }, ['namespace']],
    ['a namespace that is too long', { namespace: 'é'.repeat(51) }, ['namespace']],
    ['a retentionMs that is not an integer', { retentionMs: 1000.5 }, ['retentionMs']],
    ['a retentionMs under one second', { retentionMs: 999 }, ['retentionMs']],
    ['an infinite retentionMs', { retentionMs: Number.POSITIVE_INFINITY }, ['retentionMs']],
    ['a leaseMs above setTimeout’s maximum', { leaseMs: 2 ** 31 }, ['leaseMs']],
    ['a leaseMs greater than retentionMs (R4)', { leaseMs: 5000, retentionMs: 4000 }, ['leaseMs', 'retentionMs']],
    ['commitOffsets on a store without transactions', { commitOffsets: true }, ['commitOffsets']],
    ["waitMs together with onInProgress: 'report'", { onInProgress: 'report', waitMs: 5 }, ['waitMs', 'onInProgress']],
    ['an unknown value of onInProgress', { onInProgress: 'skip' }, ['onInProgress']],
    ['an unknown value of onMissingKey', { onMissingKey: 'skip' }, ['onMissingKey']],
    ['a keepResult of "yes"', { keepResult: 'yes' }, ['keepResult']],
    ['a logger without a warn() method', { logger: { info: () => {} } }, ['logger']],
    ['an unknown hook', { hooks: { onOutcomes: () => {} } }, ['hooks']],
    ['an unknown kind of fingerprint', { fingerprint: 'key' }, ['fingerprint']],
    ['an unknown kind of tenant source', { tenant: { field: 'id' } }, ['tenant']],
    ['an unknown scope', { scope: 'partition' }, ['scope']],
    [
      'originalTopics that map one retry topic to another',
      { originalTopics: { r2: 'r1', r1: 'payments' } },
      ['originalTopics'],
    ],
    ['an original topic without a name', { originalTopics: { retry: {} } }, ['originalTopics']],
    [
      "originalTopics together with scope: 'namespace'",
      { scope: 'namespace', originalTopics: {} },
      ['originalTopics', 'scope'],
    ],
    ['an unknown kind of key source', { key: { field: 'id' } }, ['key']],
  ])('for %s', (_, options, fields) => {
    expect(wrong(options)).toEqual(fields);
  });
});

describe('a Postgres store', () => {
  it('throws on creation if its pool or db option is missing', () => {
    expect(() => postgresStore({} as never)).toThrow(/pool: must be pg's Pool/);
    expect(() => pgliteStore({} as never)).toThrow(/db: must be PGlite's database/);
  });

  it('reports an unreachable database by error code, omitting the driver’s text, which could contain a password', async () => {
    const refused = Object.assign(new Error('postgres://ledger:secret@db'), { code: 'ECONNREFUSED' });
    const unreachable = postgresStore({ pool: { connect: () => Promise.reject(refused) } as never });
    await expect(unreachable.ensureSchema()).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: 'the database is unreachable (ECONNREFUSED); nothing was committed',
    });
  });
});
