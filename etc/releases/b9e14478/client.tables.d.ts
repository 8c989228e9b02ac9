import { FieldReader } from './kafka-protocol.option-reader.js';
import type { OutboxPGlite } from './outbox.js';
import type { OutboxPool } from './outbox.js';
import type { PGliteDatabaseLike } from './consumer-dedup.postgres.js';
import type { PGliteTransaction } from './consumer-dedup.postgres.js';
import type { PostgresPool } from './consumer-dedup.postgres.js';
export declare interface ClientTables {
    readonly outbox: string;
    readonly keys: string;
    readonly inBothSchemas: {
        readonly outbox: boolean;
        readonly keys: boolean;
    };
}
export declare function findPublications(postgres: Postgres, prefixes: readonly string[]): Promise<Publication[]>;
export declare function findTablesWithoutColumns(postgres: Postgres, prefixes: readonly string[]): Promise<string[]>;
export declare function locateTables(postgres: Postgres, schema?: string): Promise<ClientTables>;
declare type PGlite = PGliteDatabaseLike<PGliteTransaction> & OutboxPGlite & {
    query(sql: string): Promise<unknown>;
};
declare type Pool = PostgresPool & OutboxPool;
export declare type Postgres = Pool | PGlite;
export declare interface Publication {
    readonly name: string;
    readonly schemas: readonly string[];
}
export declare const publicationRemedy = "A copy that will replace this database needs sendonce\u2019s tables with their rows, or effects repeat; see \"Upgrading the servers\" in the manual. For any other copy, leave the tables out of the publication (in Debezium, with schema.exclude.list or table.exclude.list), or run \"sendonce migrate\" on each subscriber first. Migrating also resumes a stopped subscriber; see \"Logical replication\" in the manual.";
export declare const publicationRisk = "A subscriber that lacks one stops replicating every table, and Debezium copies them, payloads included.";
export declare const readPostgres: FieldReader<Postgres>;
export declare const readSchema: FieldReader<string>;
export declare function warnOfPublishedTables(postgres: Postgres, prefixes: readonly string[], warn: (message: string) => void, migrate: () => Promise<void>): Promise<void>;
export { }
