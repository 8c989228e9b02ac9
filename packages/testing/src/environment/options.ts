import { flag, readOptions, withDefault } from '@sendonce/foundation/option-reader';
import { type Aliases, readAliases } from '../variables/redirects.ts';

/** The options of a test bed's `environment`. */
export interface EnvironmentOptions {
  /**
   * Sets `rerunHandlers` on each of the service's clients that has `postgres`.
   * @defaultValue `false`
   */
  readonly rerunHandlers?: boolean | undefined;
  /**
   * Your own variables, each with the standard one whose value it gets, as in `{ DB_HOST: 'PGHOST' }`.
   *
   * A variable that holds a Postgres URL in the shell or in a `.env` file needs no alias, and nor do variables that spell that URL in parts.
   * `environment` refuses to start beside any other database address, such as `DB_HOST`. If it is another server's, map it to `'keep'`.
   * @defaultValue none
   */
  readonly aliases?:
    | Readonly<
        Record<
          string,
          'DATABASE_URL' | 'PGHOST' | 'PGPORT' | 'PGUSER' | 'PGPASSWORD' | 'PGDATABASE' | 'KAFKA_BROKERS' | 'keep'
        >
      >
    | undefined;
  /**
   * Whether the service needs a Postgres server. With `false`, no database is created, and variables with Postgres URLs lead nowhere.
   *
   * Pass `false` for a service without a database, or with its own PGlite in memory. A reset restores the rows of such a PGlite too.
   * @defaultValue `true`
   */
  readonly postgres?: boolean | undefined;
}

/** What a test bed's `environment` has done. */
export interface TestEnvironment {
  /** The variables that were set, with their values. No other setting is redirected. */
  readonly variables: Readonly<Record<string, string>>;
}

export interface EnvironmentSettings {
  readonly rerunHandlers: boolean;
  readonly aliases: Aliases;
  readonly postgres: boolean;
}

/** @throws {ConfigError} naming the invalid option. */
export function readEnvironmentOptions(options: EnvironmentOptions): EnvironmentSettings {
  return readOptions<EnvironmentSettings>('environment', options, {
    rerunHandlers: withDefault(false, flag),
    aliases: readAliases,
    postgres: withDefault(true, flag),
  });
}
