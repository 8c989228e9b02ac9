import type { Writable } from 'node:stream';
import type { ConsumerMessage } from '@sendonce/consumer';
import type { TypePlaces } from '../records/event-type.ts';
import type { ConfiguredKafka, Environment } from './connection.ts';

/** Looks up the external calls that each dead letter's handler has made. It passes any failure to `report`, and never rejects. */
export type CallLookup = (
  letters: readonly ConsumerMessage[],
  report: (line: string) => void,
) => Promise<readonly (readonly { readonly json: object; readonly line: string }[])[]>;

/** What the program gets from its process, passed in so that tests and the page can supply their own. */
export interface Surroundings {
  readonly environment: Environment;
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly interrupt: AbortSignal;
  /** Looks up recorded calls. Without it, the dead-letter command shows none. */
  readonly callsOf?: CallLookup | undefined;
  /** Returns the Kafka options of `--config`, once the arguments are parsed. */
  readonly configuredKafka?: (() => ConfiguredKafka | undefined) | undefined;
  /** Returns what the topic definitions of `--config` say about event types, once the arguments are parsed. */
  readonly typePlaces?: (() => TypePlaces | undefined) | undefined;
}
