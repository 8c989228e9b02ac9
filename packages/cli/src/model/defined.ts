import type { TypePlace } from '../records/event-type.ts';

/** Where a topic's definition is, from the `--config` of a `sendonce dev`. */
export interface Defined {
  readonly file: string;
  readonly place: TypePlace;
  /** The working directory of that `dev`. */
  readonly folder: string;
  /** What that `dev` has set, and its `NODE_OPTIONS`. Set them before `file` is loaded, since a module may connect. */
  readonly variables: Readonly<Record<string, string>>;
}
