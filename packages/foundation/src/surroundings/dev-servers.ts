/**
 * How `sendonce dev` tells a service which servers it provides. Only that command sets `SENDONCE_DEV`, so no other process meets the checks
 * and defaults that depend on it.
 *
 * The command and the service may be different releases. So fields are only added, and a reader ignores those that it does not know.
 */
import { ConfigError } from '../errors/errors.ts';

/** The value of `SENDONCE_DEV`, as JSON. */
export interface DevServers {
  /** The broker's address, `127.0.0.1:PORT`. */
  readonly brokers: string;
  /** The broker's cluster ID. It differs between workspaces and after a reset, so it also prefixes the keys in Redis. */
  readonly clusterId: string;
  /** The password of the broker's login. */
  readonly password: string;
  /**
   * `SYSTEM_IDENTIFIER/DATABASE` for one database, or `SYSTEM_IDENTIFIER/` for all of a server's. The identifier is that of
   * `pg_control_system()`. Without this field, every Postgres server is refused.
   */
  readonly database?: string | undefined;
  /** When the server of `--postgres` has started. A snapshot or a branch has its original's identifier and names, but not this. */
  readonly serverStart?: string | undefined;
}

/** Selects a database's `name`, its server's identifier as `server`, and `start` for {@link DevServers.serverStart}. */
export const databaseIdentitySql = `SELECT system_identifier::text AS server, pg_catalog.current_database()::text AS name,
  pg_catalog.to_char(pg_catalog.pg_postmaster_start_time() AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US') AS start
  FROM pg_catalog.pg_control_system()`;

export const devVariable = 'SENDONCE_DEV';
/** Turborepo's strict mode hides {@link devVariable} from its tasks, but passes on the variables with its own prefix. */
export const devWitness = 'TURBO_SENDONCE_DEV';

export interface BrokerAddress {
  readonly host: string;
  readonly port: number;
}

export interface DevLogin {
  readonly mechanism: 'scram-sha-256';
  readonly username: string;
  readonly password: string;
}

/** With SCRAM, a program that has taken over the broker's port neither learns the password nor passes for the broker. */
export const devLoginOf = (password: string): DevLogin => ({
  mechanism: 'scram-sha-256',
  username: 'sendonce',
  password,
});

/**
 * Replaces a client's own options of these names. Those are meant for real brokers, and the two functions could reach one whatever address
 * they are given.
 */
export interface KafkaAccess {
  readonly ssl: false;
  readonly sasl: DevLogin | undefined;
  readonly socketFactory: undefined;
  readonly connectionOpener: undefined;
}

export function kafkaAccessOf(password: string | undefined): KafkaAccess {
  const sasl = password === undefined ? undefined : devLoginOf(password);
  return { ssl: false, sasl, socketFactory: undefined, connectionOpener: undefined };
}

const loopbackHosts = ['127.0.0.1', 'localhost', '::1'];

const textOf = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined);

/** Whether `sendonce dev` has started this process. Unlike {@link devServers}, it never throws. */
export const isUnderDev = (): boolean => Boolean(globalThis.process?.env?.[devVariable]);

/**
 * Returns the servers of the `sendonce dev` that has started this process, or `null` if none has.
 * @throws {ConfigError} if the variable is hidden, or has another value than the command gives it.
 */
export function devServers(): DevServers | null {
  const text = globalThis.process?.env?.[devVariable];
  if (text === undefined && globalThis.process?.env?.[devWitness]) {
    throw new ConfigError(
      'This process runs under "sendonce dev", but Turborepo hides the variables that lead to its servers. Run turbo without --env-mode=strict.',
      [devVariable],
    );
  }
  if (!text) return null;
  try {
    const { brokers, clusterId, password, database, serverStart }: Record<string, unknown> = JSON.parse(text);
    if (typeof brokers === 'string' && typeof clusterId === 'string' && typeof password === 'string')
      return { brokers, clusterId, password, database: textOf(database), serverStart: textOf(serverStart) };
  } catch {
    // The error below covers text that is not JSON.
  }
  throw new ConfigError(
    `${devVariable} does not name the servers of "sendonce dev". Start the service with "sendonce dev -- COMMAND", and let nothing else set that variable.`,
    [devVariable],
  );
}

/**
 * Refuses any bootstrap address but that of `sendonce dev` or of a test bed in this process. A relay would move the development database's
 * events to a real cluster, and a consumer would take a real group's events.
 */
export function checkDevBrokers(
  addresses: readonly BrokerAddress[],
  { brokers }: DevServers,
  testBedPorts: ReadonlyMap<number, unknown>,
): void {
  for (const { host, port } of addresses) {
    if (loopbackHosts.includes(host) && (brokers === `127.0.0.1:${port}` || testBedPorts.has(port))) continue;
    throw new ConfigError(
      `This process runs under "sendonce dev", whose Kafka broker is ${brokers}, so it does not connect to ${host}:${port}. Read the address from KAFKA_BROKERS, and let no .env file override that variable.`,
      ['brokers'],
    );
  }
}
