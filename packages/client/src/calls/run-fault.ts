/**
 * A call can fail in two ways. An error of its function is an outcome, which the handler may catch. A "fault" is any other failure, such as
 * a misuse of `call` or a record that cannot be stored. The first fault fails the run and all its further calls, since a handler that
 * catches it must neither commit nor fall back as if the provider had refused.
 */

import { UnprocessableError } from '@sendonce/consumer';
import type { HandlerHost } from '@sendonce/consumer/internal';
import { type ErrorCode, fieldOf } from '@sendonce/foundation';
import type { Thrown } from '../model/thrown.ts';
import { amongHandlers, waiting } from './errors.ts';
import { retriableIn, retryAfterMsOf } from './provider-errors.ts';

/** The codes of faults that the handler's own code causes, and that waiting cannot cure. */
const handlerFaultCodes = /^(CALL_MISUSED|CALL_UNSETTLED|NOT_YET|CONFIG|TRANSACTION_)/;

export class RunFault {
  first: Thrown | null = null;
  /** How many of the application's handlers share this run. */
  handlerCount = 1;
  /** The pause that the provider has asked for, if the event waits for one. */
  retryAfterMs = 0;
  readonly #host: HandlerHost;

  constructor(host: HandlerHost) {
    this.#host = host;
  }

  throwIfAny(): void {
    if (this.first !== null) throw this.first.error;
  }

  /** Notes a fault, and returns the run's first. Unless the handler has caused the fault, the event waits as during an outage. */
  note(name: string, given: unknown): unknown {
    const isMisuse = fieldOf(given, 'code') === ('CALL_MISUSED' satisfies ErrorCode);
    const error = isMisuse && this.handlerCount > 1 ? amongHandlers(given as Error, this.handlerCount) : given;
    const isOfHandler = error instanceof UnprocessableError || handlerFaultCodes.test(String(fieldOf(error, 'code')));
    this.first ??= { error: isOfHandler ? error : this.waiting(name, error) };
    return this.first.error;
  }

  /**
   * Notes that the run must stop until the call that failed with `error` has been repeated, and returns the run's first fault. The event waits
   * if that can cure `error`. Otherwise the run fails with `refusal`, which uses an attempt.
   */
  noteDoubt(name: string, error: unknown, refusal: () => Error): unknown {
    this.retryAfterMs = Math.max(this.retryAfterMs, retryAfterMsOf(error));
    this.first ??= { error: retriableIn(error) === null ? refusal() : this.waiting(name, error, true) };
    return this.first.error;
  }

  /** Creates an error that makes the event wait without using an attempt. */
  waiting(name: string, cause: unknown, isInDoubt = false): Error {
    const error = waiting(name, cause, isInDoubt);
    this.#host.markAsOutage(error, this.retryAfterMs);
    return error;
  }
}
