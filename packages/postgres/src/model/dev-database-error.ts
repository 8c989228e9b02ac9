import { ConfigError, type RequiredDatabase } from '@sendonce/foundation';

/** A pool reaches a database that `sendonce dev` does not provide. */
export class DevDatabaseError extends ConfigError {
  constructor({ database }: RequiredDatabase, options?: ErrorOptions) {
    const problem =
      database === undefined
        ? 'which provides no Postgres, so it uses no database. Install Postgres and leave out --no-postgres'
        : 'but its Postgres database is not one that the command provides. Connect with DATABASE_URL or the PG variables, and let no .env file override them. Map other variables with --env';
    super(
      `This process runs under "sendonce dev", ${problem}, or name a development database with --postgres URL.`,
      ['postgres'],
      options,
    );
  }
}
