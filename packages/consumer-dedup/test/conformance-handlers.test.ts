import { startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import type { ClaimRequest, TransactionStore } from '../src/index.ts';
import { type ConformanceEnvironment, conformanceCases } from '../src/testing/index.ts';
import { createEffects, handlerStatements, writeEffect } from './environments/postgres.ts';

const traits = { kind: 'transaction', concurrent: false } as const;
const added = conformanceCases.filter(({ applies }) => !applies(traits) && applies({ ...traits, handlerStatements }));

/** A store that gives the handler its bare connection, and trusts COMMIT. It has only what single messages need. */
function trustingStore(client: pg.Client): TransactionStore<pg.Client> {
  const claim = async ([request]: readonly ClaimRequest[]) => {
    const { rowCount } = await client.query('INSERT INTO claims VALUES ($1) ON CONFLICT DO NOTHING', [request!.key]);
    return [rowCount === 1 ? 'fresh' : { ...request, processedAtMs: 0, result: null }];
  };
  return {
    kind: 'transaction',
    name: 'trusting',
    open: async () => [],
    offsets: async () => [],
    maintain: async () => 'none',
    async transaction(_, work) {
      await client.query('BEGIN');
      const working = work({ client, startedAtMs: 0, attempt: 1, claim, wantsRetry: () => false } as never);
      const [{ status }] = await Promise.allSettled([working]);
      await client.query(status === 'fulfilled' ? 'COMMIT' : 'ROLLBACK');
      return working;
    },
  };
}

it('D3: when a custom store does not notice that a handler has ended its transaction, that store fails the conformance suite’s optional SQL cases', async () => {
  const postgres = await startPostgres();
  const client = new pg.Client(postgres.url);
  onTestFinished(() => client.end().then(() => postgres.close()));
  await client.connect();
  await client.query(`${createEffects}; CREATE TEMP TABLE claims (key bytea PRIMARY KEY)`);
  const environment: ConformanceEnvironment = {
    ...traits,
    handlerStatements,
    rounds: 1,
    store: () => trustingStore(client),
    isolatedStore: async () => trustingStore(client),
    effect: writeEffect,
    effects: async (name) => (await client.query('SELECT FROM effects WHERE name = $1', [name])).rows.length,
  };
  expect(added).toHaveLength(4);
  await expect(added[0]!.run(environment)).rejects.toThrow('is duplicate, not processed');
  await expect(added[1]!.run(environment)).rejects.toThrow('is processed, not duplicate');
  await expect(added[2]!.run(environment)).rejects.toThrow('is duplicate, not processed');
});
