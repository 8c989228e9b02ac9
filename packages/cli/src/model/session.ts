import type { ErrorCode } from '@sendonce/foundation';
import type { KafkaSettings } from '../command-line/connection.ts';
import type { Config } from './config.ts';
import type { Defined, DevConfig } from './defined.ts';

export const exitCodes = { done: 0, failed: 1, invalid: 2, unknown: 3, interrupted: 130 } as const;

/** By its code, since the deduplicator has an error class of its own. */
export const isInvalidInput = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && error.code === ('CONFIG' satisfies ErrorCode);

/**
 * Completes the commands that `text` advises with the flags that select the same servers and tables. The text should be advice only, and
 * hold no value of a record. `database` names the database that the advice is about, in case several were given and the text does not name
 * it. It is `null` for advice about a database that was not given, such as a subscriber.
 */
export type Advise = (text: string, database?: string | null) => string;

export const advised = ({ advise }: Session, text: string, database?: string | null): string =>
  advise?.(text, database) ?? text;

/** What a command works with. */
export interface Session extends KafkaSettings {
  readonly config?: Config | undefined;
  /** The topics that the `sendonce dev` in use has definitions for. It is absent if the command has its own `--config`. */
  readonly defined?: Readonly<Record<string, Defined>> | undefined;
  /** The modules from which `defined` was read. They may have been edited since. */
  readonly devConfigs?: readonly DevConfig[] | undefined;
  /** What follows the application's own prefix of keys in Redis, if the command uses `sendonce dev`. */
  readonly devKeyPrefix?: string | undefined;
  /** The limit for each connection attempt and request. */
  readonly timeoutMs: number;
  /** Aborts when the command has reported an interrupt. Its work may still be running then. */
  readonly interrupt?: AbortSignal;
  /** It is absent if there is no command line. Call it through {@link advised}. */
  readonly advise?: Advise;
  /** Names the current step, which is shown if the command takes long. */
  onProgress(step: string): void;
}

/** What a command found, in both formats. */
export interface Report {
  readonly json: object;
  readonly lines: readonly string[];
  /** Printed unchanged instead of `lines`. It must hold no text from a server. */
  readonly verbatim?: string;
  readonly exitCode: number;
}
