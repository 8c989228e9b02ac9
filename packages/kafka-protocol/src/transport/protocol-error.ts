import { recognise, SendonceError } from '@sendonce/foundation';
import { protocolErrorName } from '../wire/error-codes.ts';

export interface ProtocolErrorOptions extends ErrorOptions {
  readonly retriable?: boolean | undefined;
}

/** The broker responded with a Kafka error code. This is usually the `cause` of another error. */
export class ProtocolError extends SendonceError {
  override readonly name = 'ProtocolError';
  /** Kafka's number for the error. */
  readonly errorCode: number;
  /** Kafka's name for the error, such as `NOT_LEADER_OR_FOLLOWER`. */
  readonly errorName: string;

  constructor(message: string, errorCode: number, options: ProtocolErrorOptions = {}) {
    super(message, { code: 'PROTOCOL', ...options });
    this.errorCode = errorCode;
    this.errorName = protocolErrorName(errorCode);
  }
}

recognise('ProtocolError', ProtocolError);
