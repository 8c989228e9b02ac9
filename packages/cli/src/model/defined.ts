import type { TypePlace } from '../records/event-type.ts';

/** How to load the `--config` of a `sendonce dev`. */
export interface ConfigOrigin {
  readonly file: string;
  /** The working directory of that `dev`. */
  readonly folder: string;
  /** What that `dev` has set, and its `NODE_OPTIONS`. Set them before `file` is loaded, since a module may connect. */
  readonly variables: Readonly<Record<string, string>>;
}

/** Where a topic's definition is. */
export interface Defined extends ConfigOrigin {
  readonly place: TypePlace;
}

/** What loading a module has found. */
export interface Loaded {
  readonly places: readonly [topic: string, TypePlace][];
  /** The version of each of the project's files that was loaded, by its path. */
  readonly versions: Readonly<Record<string, string>>;
  /** Why the module cannot be loaded. */
  readonly error?: string;
}

export interface DevConfig extends Loaded {
  readonly origin: ConfigOrigin;
}
