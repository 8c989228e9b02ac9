/** The entry point through which tools find the Postgres tables that a client uses. */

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
