/** What terminals and the keeper say to each other. Services of one workspace may have different releases, so only add to these. */
import type { TypePlace } from '@sendonce/consumer/program';

/** Where a topic's definition is, from the `--config` of a `sendonce dev`. */
export interface Defined {
  readonly file: string;
  readonly place: TypePlace;
  /** The working directory of that `dev`. */
  readonly folder: string;
  /** What that `dev` has set, and its `NODE_OPTIONS`. Set them before `file` is loaded, since a module may connect. */
  readonly variables: Readonly<Record<string, string>>;
}

/** The servers of a running `sendonce dev`. */
export interface Addresses {
  readonly brokers: string;
  readonly clusterId: string;
  /** The page's URL, with its token. */
  readonly page: string;
  /** The URL of each service's database, also of a service that is stopped. */
  readonly databases: readonly string[];
  /** By topic. */
  readonly defined: Readonly<Record<string, Defined>>;
}

/** A connection's first message. Without `service`, it only asks for the {@link Addresses}, and keeps nothing running. */
export interface Attach {
  readonly service?: { readonly reset: boolean };
}
