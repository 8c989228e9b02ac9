import { SendonceError } from './errors.ts';
import { causesOf, fieldOf } from './thrown.ts';

/** What is known of an error with which the code of a failed run was refused. */
export interface LeftoverRefusal {
  /** The failed run. */
  readonly run: { otherFailures: number };
  /** Whether another run has failed with this error, as when handlers share a memoised promise or a queue. */
  hasFailedOthers: boolean;
}

/** The symbol is global, since a process may have several copies of the packages. */
const mark = Symbol.for('sendonce.leftover-refusal');

export function leftoverError(message: string, run: LeftoverRefusal['run']): SendonceError {
  const refusal: LeftoverRefusal = { run, hasFailedOthers: false };
  return Object.defineProperty(new SendonceError(message, { code: 'TRANSACTION_CLOSED' }), mark, { value: refusal });
}

/** Returns the refusals among an error and its causes. */
export function leftoverRefusalsIn(thrown: unknown): LeftoverRefusal[] {
  return [thrown, ...causesOf(thrown)].flatMap((error) =>
    fieldOf(error, 'code') === 'TRANSACTION_CLOSED'
      ? ((fieldOf(error, mark) as LeftoverRefusal | undefined) ?? [])
      : [],
  );
}
