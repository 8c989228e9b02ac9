/** What terminals and the keeper say to each other. Services of one workspace may have different releases, so only add to these. */
import type { Defined, DevConfig } from '../model/defined.ts';
import type { KnownProcess } from './processes.ts';

/** The servers of a running `sendonce dev`. */
export interface Addresses {
  readonly brokers: string;
  readonly clusterId: string;
  /** The password of the broker's login. */
  readonly password: string;
  /** The page's URL, with its token. */
  readonly page: string;
  /** The URL of each service's database, also of a service that is stopped. */
  readonly databases: readonly string[];
  /** By topic. */
  readonly defined: Readonly<Record<string, Defined>>;
  /** The modules from which `defined` was read. */
  readonly configs?: readonly DevConfig[];
}

/** A connection's first message. Without `service`, it only asks for the {@link Addresses}, and keeps nothing running. */
export interface Attach {
  readonly service?: Service;
}

export interface Service {
  /** Whether to delete all data first. */
  readonly reset: boolean;
  /** The folder of Postgres's programs, if the service needs the development Postgres. */
  readonly programs: string | null;
  /** The keeper of release 0.13.0 refuses a service without this. */
  readonly logsIn: true;
}

/** The keeper's answer to a service. A keeper that is stopping closes the connection instead. */
export type Welcome = Joined | { readonly error: string; readonly isInvalid: boolean };

export interface Joined extends Addresses {
  /** The URL of the development Postgres, if the service has asked for it. */
  readonly postgres: string | null;
  /** The identities of the databases that `--postgres` has been allowed to use since the last reset. */
  readonly adopted: readonly string[];
}

/** What a service's terminal tells the keeper after it has joined. None of it is answered. */
export interface Notice {
  /** The names of its databases in the development Postgres. */
  readonly databases?: readonly string[];
  /** Its database from `--postgres`. */
  readonly adopted?: { readonly url: string; readonly identity: string };
  readonly defined?: Addresses['defined'];
  readonly config?: DevConfig;
  /** Its REDIS_URL, in which the page reads the keys with the prefix of `dev`. */
  readonly redis?: string;
  /** Its command's processes, which the keeper ends if the terminal is killed. */
  readonly processes?: readonly KnownProcess[];
}

/** The keeper's last message to a service. */
export interface Farewell {
  /** How many services still use the servers. */
  readonly others: number;
  /** Why the servers have ended by themselves. */
  readonly error?: string;
}
