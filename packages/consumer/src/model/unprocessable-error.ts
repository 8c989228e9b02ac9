import { SendonceError } from '@sendonce/producer-core/transport';
import { fieldOf } from './thrown.ts';

export interface UnprocessableErrorOptions extends ErrorOptions {
  /** Default `UNPROCESSABLE`. */
  readonly code?: string | undefined;
}

/**
 * The message can never be handled, however often it is tried: it isn't JSON, say. A handler throws it, and `retryThenPark` parks the message
 * at once.
 */
export class UnprocessableError extends SendonceError {
  override readonly name = 'UnprocessableError';
  constructor(message: string, { code = 'UNPROCESSABLE', ...options }: UnprocessableErrorOptions = {}) {
    super(message, { code, ...options });
  }
}

/**
 * Two copies of this package can be in one process: a library with handlers brings its own. So `instanceof` goes by a mark that both put on their
 * errors, not by the class. Otherwise a hopeless message would be tried again and again.
 */
const mark = Symbol.for('@sendonce/consumer/UnprocessableError');
Object.defineProperty(UnprocessableError.prototype, mark, { value: true });
Object.defineProperty(UnprocessableError, Symbol.hasInstance, {
  value(this: unknown, value: unknown): boolean {
    // A caller's own subclass inherits this function, and not the meaning of the mark.
    if (this !== UnprocessableError) return Function.prototype[Symbol.hasInstance].call(this, value);
    return fieldOf(value, mark) === true;
  },
});
