import type { HandlerHost } from '@sendonce/consumer/internal';
import { type Finding, type NestedScope, Run, type RunOwner } from '@sendonce/postgres';
import type { ProducerRecord } from '@sendonce/producer-core';
import type { HandledHeaders } from '@sendonce/producer-core/transport';
import type { Call } from './call.ts';
import type { Publishing } from './context.ts';

/** The messages that a handler was given. */
export interface HandledMessages {
  /** Returns each message's headers as they were fetched, whatever the handler has done to its copies. */
  readonly headers: HandledHeaders;
  readonly host: HandlerHost;
  /** Whether a failure of this run lets other events go on, and leaves the event to a later retry. */
  readonly mayStepAside: boolean;
}

/** Without a transaction an event leaves at once, so a failure of the run would come too late to keep it from going past a call. */
export interface PublishGate {
  /** Returns what events of these kinds must wait for, or `null` if they may leave now. The promise rejects if they must not leave. */
  beforePublish(kinds: readonly string[]): Promise<void> | null;
}

/** What the client adds to a {@link Run}. It is given to the run once, directly before the application's function runs. */
export interface ClientRun extends RunOwner {
  /** Identifies the client, since a process may have several. */
  readonly clientTag: symbol;
  readonly report: (finding: Finding) => void;
  /** With `rerunHandlers`, a description of each event and call of this run, to compare with the next run's. Otherwise `null`. */
  readonly actions: string[] | null;
  /** The topic to which the handler's first message was sent, also if it was read from a retry topic. It is `null` in a `sendonce.transaction`. */
  readonly sourceTopic: string | null;
  /** The handler's messages. It is `null` in a `sendonce.transaction`, and after the handler has ended. */
  handled: HandledMessages | null;
  /** The functions that `currentContext()` returns in this run. */
  context: (Publishing & { readonly call?: Call }) | null;
  /** The functions that `currentContext()` returns in each `sendonce.transaction` that is nested in this run. */
  nestedContexts: WeakMap<NestedScope, Publishing> | null;
  /** Without Postgres, sends the handler's events. It is `null` until the first. */
  sends: { send(records: readonly ProducerRecord[]): Promise<void> } | null;
  /** Resolves when the run's latest events have been validated and encoded. */
  encoding: Promise<unknown> | null;
  /**
   * The error with which a `publish` rejected because its codec was unavailable, or `null`. A handler that fails is reported with this
   * error, since application code may have caught it and thrown another.
   */
  codecOutage: unknown;
  /** What the events of a running handler without a transaction must pass. Otherwise `null`. */
  gate: PublishGate | null;
}

/**
 * Returns the client's data for a run, or `null` if the run belongs to a
 * deduplicator that is used without a client, or to another version of sendonce.
 */
export function clientPartOf(run: Run | null): ClientRun | null {
  // Only the client calls `setOwner`.
  return run instanceof Run ? (run.owner as ClientRun | null) : null;
}

/**
 * Releases the messages and the context of a run that has ended, since a timer that inherits the async context keeps the run alive.
 * If there was a transaction, `publish` and `cancel` are kept, since only they know whether late work may commit by itself.
 */
export function releaseClientPart(run: Run): void {
  const part = clientPartOf(run)!;
  const { publish, cancel } = part.context!;
  part.context = run.session && { publish, cancel };
  part.handled = null;
  part.sends = null;
  part.gate = null;
}

/** Returns the messages of the innermost running handler in the caller's async context. */
export function handledMessages(): HandledMessages | null {
  return clientPartOf(Run.find((run) => clientPartOf(run)?.handled))?.handled ?? null;
}

/** Returns the headers of the caller's handler's messages. A `publish` that outlasts its handler finds them in the claim. */
export function handledHeaders(): HandledHeaders | undefined {
  return handledMessages()?.headers ?? (Run.currentClaim()?.headers as HandledHeaders | undefined);
}
