import type { Writable } from 'node:stream';
import type { ConsumerMessage } from '../model/message.ts';
import type { Environment } from './connection.ts';

/** For each dead letter, the external calls that its handler has made. It reports what it cannot read, and never rejects. */
export type CallLookup = (
  letters: readonly ConsumerMessage[],
  report: (line: string) => void,
) => Promise<readonly (readonly { readonly json: object; readonly line: string }[])[]>;

/** The program's surroundings. */
export interface Surroundings {
  readonly environment: Environment;
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly interrupt: AbortSignal;
  /** Only the `sendonce` command has a database. */
  readonly callsOf?: CallLookup | undefined;
}
