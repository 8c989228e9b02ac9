/**
 * A store as a user might write it, on `node:sqlite`, in which a test can plant one bug. It tests the conformance suite itself, so it shares
 * no code with our stores, and has none of their optional methods. Its transactions take turns on one connection.
 */
import { DatabaseSync, type SQLInputValue } from 'node:sqlite';
import { setTimeout as sleep } from 'node:timers/promises';
import { deserialize, serialize } from 'node:v8';
import { type DedupTransaction, InProgressError, type TransactionStore } from '../../src/index.ts';
import type { AnyContext, ConformanceEnvironment } from '../../src/testing/index.ts';

export interface Quirks {
  /** Changes a key, given as Latin-1 text, before it is stored or looked up. */
  readonly key?: (key: string) => string;
  readonly namespace?: (namespace: string) => string;
  readonly waitMs?: (waitMs: number) => number;
  /** Replaces one of the store's own statements. */
  readonly sql?: readonly [string | RegExp, string];
  /** The class of the error that ends a wait. */
  readonly waitError?: new (
    message: string,
  ) => Error;
  /** The statement of a handler that the store fails to refuse. */
  readonly unguarded?: 'COMMIT' | 'ROLLBACK';
  readonly swallowsCommitError?: boolean;
}

type Sql = (text: string, ...values: SQLInputValue[]) => Record<string, unknown>[];

const schema = `
  CREATE TABLE keys (namespace, key, at_ms, record, result, PRIMARY KEY (namespace, key));
  CREATE TABLE offsets (namespace, topic, part, record, PRIMARY KEY (namespace, topic, part));
  CREATE TABLE effects (name);
  CREATE TABLE nodes (id PRIMARY KEY, parent REFERENCES nodes DEFERRABLE INITIALLY DEFERRED)`;

export function sqliteEnvironment(quirks: Quirks = {}): ConformanceEnvironment {
  const sql = openDatabase(quirks);
  const store = sqliteStore(sql, quirks);
  const send =
    (text: string) =>
    async (context: AnyContext, ...values: string[]) =>
      void (context as { client: Sql }).client(text, ...values);
  return {
    kind: 'transaction',
    concurrent: false,
    rounds: 20,
    store: () => store,
    isolatedStore: async () => sqliteStore(openDatabase(quirks), quirks),
    effect: send('INSERT INTO effects VALUES (?)'),
    effects: async (name) => sql('SELECT 1 FROM effects WHERE name = ?', name).length,
    handlerStatements: {
      begin: send('BEGIN'),
      commit: send('COMMIT'),
      rollback: send('ROLLBACK'),
      fail: send('SELECT missing'),
      failAtCommit: send('INSERT INTO nodes VALUES (1, 2)'),
    },
  };
}

function openDatabase({ sql: [right, wrong] = ['', ''] }: Quirks): Sql {
  const db = new DatabaseSync(':memory:');
  db.exec(schema);
  return (text, ...values) =>
    text === 'ROLLBACK' && !db.isTransaction ? [] : db.prepare(text.replace(right, wrong)).all(...values);
}

function sqliteStore(sql: Sql, quirks: Quirks): TransactionStore<Sql> {
  let retentionMs = 0;
  let isBusy = false;
  async function takeTurn(waitMs: number): Promise<void> {
    const deadlineMs = Date.now() + (quirks.waitMs?.(waitMs) ?? waitMs);
    while (isBusy) {
      if (Date.now() >= deadlineMs) throw new (quirks.waitError ?? InProgressError)('The database is locked.');
      await sleep(1);
    }
    isBusy = true;
  }
  function commit(): void {
    try {
      sql('COMMIT');
    } catch (error) {
      if (!quirks.swallowsCommitError) throw error;
    }
  }
  return {
    kind: 'transaction',
    name: 'sqlite',
    async open(wantedMs) {
      retentionMs = Math.max(retentionMs, wantedMs);
      return [];
    },
    async transaction({ namespace, waitMs }, work) {
      await takeTurn(waitMs);
      try {
        sql('BEGIN');
        const result = await work(transactionOf(sql, quirks.namespace?.(namespace) ?? namespace, quirks));
        commit();
        return result;
      } finally {
        sql('ROLLBACK');
        isBusy = false;
      }
    },
    offsets: async (namespace, topics) =>
      sql('SELECT record FROM offsets WHERE namespace = ? ORDER BY topic, part', namespace)
        .map(recordOf)
        .filter(({ topic }) => topics.includes(topic)),
    maintain: async () =>
      sql('DELETE FROM keys WHERE at_ms < ? RETURNING 1', Date.now() - retentionMs).length > 0 ? 'cleared' : 'none',
  };
}

const recordOf = ({ record }: Record<string, unknown>) => deserialize(record as Uint8Array);

function transactionOf(sql: Sql, namespace: string, quirks: Quirks): DedupTransaction<Sql> {
  const startedAtMs = Date.now();
  const idOf = (key: Buffer) => [namespace, quirks.key ? Buffer.from(quirks.key(key.toString('latin1'))) : key];
  const byId = 'WHERE namespace = ? AND key = ?';
  return {
    startedAtMs,
    attempt: 1,
    wantsRetry: () => false,
    // SQLite itself refuses a second BEGIN.
    client(text, ...values) {
      if (/^(COMMIT|ROLLBACK)$/.test(text) && text !== quirks.unguarded) throw new Error(`A handler may not ${text}.`);
      return sql(text, ...values);
    },
    claim: async (requests) =>
      requests.map(({ key, fingerprint, source, note }) => {
        const [row] = sql(`SELECT * FROM keys ${byId}`, ...idOf(key));
        if (row) return { ...recordOf(row), processedAtMs: row.at_ms, result: row.result };
        sql(
          'INSERT INTO keys VALUES (?, ?, ?, ?, NULL)',
          ...idOf(key),
          startedAtMs,
          serialize({ fingerprint, source, note }),
        );
        return 'fresh';
      }),
    async forget(keys) {
      for (const key of keys) sql(`DELETE FROM keys ${byId}`, ...idOf(key));
    },
    async keepResults(results) {
      for (const { key, result } of results) sql(`UPDATE keys SET result = ? ${byId}`, result, ...idOf(key));
    },
    async storeOffsets(offsets) {
      for (const { topic, topicId, partition, nextOffset, reader, processedFrom } of offsets) {
        const id = [namespace, topic, partition];
        const [old] = sql('SELECT record FROM offsets WHERE (namespace, topic, part) = (?, ?, ?)', ...id).map(recordOf);
        if (processedFrom === null && old?.topicId === topicId && old.nextOffset >= nextOffset) continue;
        sql(
          'REPLACE INTO offsets VALUES (?, ?, ?, ?)',
          ...id,
          serialize({ topic, topicId, partition, nextOffset, reader }),
        );
      }
    },
    async savepoint(work) {
      sql('SAVEPOINT event');
      return work().catch((error) => {
        sql('ROLLBACK TO event');
        throw error;
      });
    },
  };
}
