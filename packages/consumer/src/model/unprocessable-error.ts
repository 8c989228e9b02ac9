import { type AnyErrorCode, fieldOf, SendonceError } from '@sendonce/foundation';

export interface UnprocessableErrorOptions extends ErrorOptions {
  /**
   * The error's `code`, by which you can later select its dead letters.
   * @defaultValue `'UNPROCESSABLE'`
   */
  readonly code?: AnyErrorCode | undefined;
}

/**
 * An error that no retry can cure, such as an invalid value. If a handler throws it, the event is dead-lettered at once, provided that
 * the consumer has a dead-letter topic.
 */
export class UnprocessableError extends SendonceError {
  override readonly name = 'UnprocessableError';
  constructor(message: string, { code = 'UNPROCESSABLE', ...options }: UnprocessableErrorOptions = {}) {
    super(message, { code, ...options });
  }
}

/**
 * A process can load two copies of this package, so `instanceof` checks a shared symbol instead of
 * the class. Otherwise a poison message from the other copy would be retried.
 */
const mark = Symbol.for('@sendonce/consumer/UnprocessableError');
Object.defineProperty(UnprocessableError.prototype, mark, { value: true });
Object.defineProperty(UnprocessableError, Symbol.hasInstance, {
  value(this: unknown, value: unknown): boolean {
    // Subclasses inherit this function. They get the normal check, or every `UnprocessableError` would be an instance of each of them.
    if (this !== UnprocessableError) return Function.prototype[Symbol.hasInstance].call(this, value);
    return fieldOf(value, mark) === true;
  },
});
