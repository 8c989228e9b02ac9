// Copies a table from Debezium's changes. Arguments: the recipe's file, the brokers, Postgres, and the row at whose deletion it is killed.

import { Pool } from 'pg';
import { type AnyTopicDefinition, createClient } from '../../src/index.ts';

type Row = { id: number; balance: number };

const [recipe, brokers, connectionString, fatalId] = process.argv.slice(2);
const accounts: AnyTopicDefinition<string, { type: string; before?: Row; after?: Row }> = (await import(recipe!))
  .accounts;
process.stdin.resume().on('end', () => process.exit());

const sendonce = await createClient({
  kafka: { brokers: brokers! },
  postgres: new Pool({ connectionString }),
  logger() {},
});
await sendonce.consume({
  groupId: 'copier',
  topics: [accounts],
  sessionTimeoutMs: 10_000,
  async handle({ value: { type, before, after } }, { client }) {
    await client.query('INSERT INTO effects VALUES ($1)', [type]);
    await client.query('DELETE FROM copies WHERE id = $1', [(before ?? after)!.id]);
    if (after) await client.query('INSERT INTO copies VALUES ($1, $2)', [after.id, after.balance]);
    if (before?.id === Number(fatalId)) process.kill(process.pid, 'SIGKILL');
  },
});
