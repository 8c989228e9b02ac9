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
export declare function locateTables(postgres: Postgres, schema?: string): Promise<ClientTables>;
declare type PGlite = PGliteDatabaseLike<PGliteTransaction> & OutboxPGlite & {
    query(sql: string): Promise<unknown>;
};
declare type Pool = PostgresPool & OutboxPool;
export declare type Postgres = Pool | PGlite;
export declare const readPostgres: FieldReader<Postgres>;
export declare const readSchema: FieldReader<string>;
export { }
