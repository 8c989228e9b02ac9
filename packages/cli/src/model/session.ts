import type { Environment } from '@sendonce/consumer/program';
import type { ErrorCode } from '@sendonce/kafka-protocol/common';
import type { Config } from './config.ts';

export const exitCodes = { done: 0, failed: 1, invalid: 2, unknown: 3, interrupted: 130 } as const;

/** By its code, since the deduplicator has an error class of its own. */
export const isInvalidInput = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && error.code === ('CONFIG' satisfies ErrorCode);

/** What a command works with. */
export interface Session {
  readonly environment: Environment;
  readonly config?: Config | undefined;
  /** The limit for each connection attempt and request. */
  readonly timeoutMs: number;
  /** Aborts when the command has reported an interrupt. Its work may still be running then. */
  readonly interrupt?: AbortSignal;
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
