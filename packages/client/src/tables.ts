/** The entry point through which tools read a client's options and find its Postgres tables, without loading the client. */

export {
  findPublications,
  findTablesWithoutColumns,
  type Publication,
  publicationRemedy,
  publicationRisk,
  warnOfPublishedTables,
} from './database/logical-replication.ts';
export { type Postgres, readPostgres } from './database/postgres.ts';
export { type ClientTables, locateTables, readSchema } from './database/tables.ts';
export { withoutStrict } from './settings/strict.ts';
