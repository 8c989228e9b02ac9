import { ConfigError } from '@sendonce/foundation';

const underDev = 'This process runs under "sendonce dev"';
const orGiven = 'or name a development database with --postgres URL.';

/** A pool reaches a database that `sendonce dev` or the test bed does not provide. */
export class DevDatabaseError extends ConfigError {
  private constructor(message: string, options?: ErrorOptions) {
    super(message, ['postgres'], options);
  }

  static withoutPostgres(): DevDatabaseError {
    return new DevDatabaseError(
      `${underDev}, which provides no Postgres, so it uses no database. Install Postgres and leave out --no-postgres, ${orGiven}`,
    );
  }

  static ofOtherDatabase(options?: ErrorOptions): DevDatabaseError {
    return new DevDatabaseError(
      `${underDev}, but its Postgres database is not one that the command provides. Connect with DATABASE_URL or the PG variables, and let no .env file override them. Map other variables with --env, ${orGiven}`,
      options,
    );
  }

  static ofTwin(): DevDatabaseError {
    return new DevDatabaseError(
      `${underDev}, but its Postgres is the original or another copy of the server in --postgres. Connect with DATABASE_URL or the PG variables. If that server has only restarted, restart "sendonce dev" too.`,
    );
  }

  static outsideTestBed(name: string): DevDatabaseError {
    return new DevDatabaseError(
      `A pool leads to the database "${name}", which the test bed has not created. Create the pool from DATABASE_URL, after environment() has resolved.`,
    );
  }
}
