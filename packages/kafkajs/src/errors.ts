import { type AnyErrorCode, checkProtocolStrings, SendonceError, TransportError } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import { DeliveryError, SendBatchError } from '@sendonce/producer-core';
import type { KafkaTransportOptions } from '@sendonce/transport-kafka';
import { createErrorFromCode, errors } from './original.ts';

/** What kafkajs's errors report about the client. Without `retries`, the failure is that of one attempt. */
export interface ErrorContext {
  readonly transport: Pick<KafkaTransportOptions, 'sasl'>;
  readonly retries?: number;
  readonly retryTimeMs?: number;
}

export const nonRetriable = (message: string): Error => new errors.KafkaJSNonRetriableError(message);
export const disconnected = (): Error => new errors.KafkaJSError('The producer is disconnected');

/** Whether `createProducer` reached the cluster but got no producer ID, for example because the principal may write to no topic. */
export const isProducerIdFailure = (error: unknown): error is SendonceError =>
  error instanceof ProtocolError || (error instanceof SendonceError && error.code === 'NO_PRODUCER_ID');

/** Kafka's error for failures that carry no `ProtocolError`. */
const kafkaCodes: Partial<Record<AnyErrorCode, number>> = {
  UNKNOWN_TOPIC: protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  UNKNOWN_PARTITION: protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  INVALID_TOPIC: protocolErrorCodes.INVALID_TOPIC_EXCEPTION,
  NO_LEADER: protocolErrorCodes.LEADER_NOT_AVAILABLE,
  AUTHORIZATION: protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED,
  RECORD_TOO_LARGE: protocolErrorCodes.MESSAGE_TOO_LARGE,
  // kafkajs's request versions predate PRODUCER_FENCED.
  PRODUCER_FENCED: protocolErrorCodes.INVALID_PRODUCER_EPOCH,
};

/** Returns the error of kafkajs's classes that kafkajs gives for this failure. The sendonce error stays in the chain of causes. */
export function toKafkajsError(thrown: unknown, context?: ErrorContext): unknown {
  if (!(thrown instanceof SendonceError)) return thrown;
  const error = thrown instanceof SendBatchError ? firstFailure(thrown) : thrown;
  const translated = Object.assign(translate(error, context), { cause: error });
  if (Reflect.get(translated, 'retriable')) allowRestart(error, thrown);
  if (!error.retriable || context?.retries === undefined || !Reflect.get(translated, 'retriable')) return translated;
  const details = { retryCount: context.retries, retryTime: context.retryTimeMs ?? 0 };
  return new errors.KafkaJSNumberOfRetriesExceeded(translated, details);
}

/**
 * A consumer whose handler throws a producer's error restarts only if the last cause is retriable. A socket's error has no `retriable`,
 * and the `ProtocolError` behind a failed send has `false` even if the producer retried it. It keeps that value if the call may
 * have taken effect, because every restart would repeat the effect.
 */
function allowRestart(error: SendonceError, thrown: SendonceError): void {
  const last = lastCauseOf(error);
  const wasRetried = last instanceof ProtocolError && error.retriable;
  if ((wasRetried && !mayHaveTakenEffect(thrown)) || !('retriable' in last))
    Reflect.defineProperty(last, 'retriable', { value: true, writable: true, configurable: true });
}

function mayHaveTakenEffect(error: Error): boolean {
  if (error instanceof SendBatchError) return error.results.some(({ error }) => !error || mayHaveTakenEffect(error));
  if (error instanceof DeliveryError) return error.deliveryStatus === 'unknown';
  return error instanceof SendonceError && error.code === 'COMMIT_UNKNOWN';
}

export function lastCauseOf(error: Error): Error & { readonly retriable?: boolean } {
  const chain = new Set([error]);
  for (const { cause } of chain) if (cause) chain.add(Object(cause));
  return [...chain].at(-1)!;
}

/** A failure that may have been written says more about the call than one that was not. */
function firstFailure({ results, cause }: SendBatchError): SendonceError {
  const uncertain = results.find(({ error }) => error instanceof DeliveryError && error.deliveryStatus === 'unknown');
  return (uncertain?.error ?? cause) as SendonceError;
}

function translate(error: SendonceError, context: ErrorContext | undefined): Error {
  for (let cause: unknown = error; cause instanceof SendonceError; cause = cause.cause) {
    const kafkaCode = cause instanceof ProtocolError ? cause.errorCode : kafkaCodes[cause.code];
    if (kafkaCode !== undefined) return protocolError(kafkaCode, error);
    if (cause instanceof TransportError) return transportError(cause, error.message, context);
  }
  return error.retriable ? new errors.KafkaJSError(error.message) : nonRetriable(error.message);
}

function protocolError(code: number, { message }: Error): Error {
  const error = createErrorFromCode(code === protocolErrorCodes.PRODUCER_FENCED ? kafkaCodes.PRODUCER_FENCED! : code);
  // For a Kafka error that it does not know, kafkajs has only a negative code and "Unknown error code", so our own text replaces that.
  return error.code < 0 ? Object.assign(error, { message }) : error;
}

function transportError(error: TransportError, message: string, context: ErrorContext | undefined): Error {
  if (error.code === 'AUTHENTICATION_FAILED') {
    const mechanism = context?.transport.sasl?.mechanism.toUpperCase().replace('SCRAM-SHA-', 'SCRAM SHA');
    const text = `SASL ${mechanism} authentication failed: ${message}`;
    // kafkajs declares this constructor without its parameters.
    return Reflect.construct(errors.KafkaJSSASLAuthenticationError, [text]);
  }
  if (error.code === 'REQUEST_TIMEOUT') return new errors.KafkaJSRequestTimeoutError(message);
  if (!error.retriable) return nonRetriable(message);
  return Object.assign(new errors.KafkaJSConnectionError(`Connection error: ${message}`), { code: systemCode(error) });
}

/** Such as ECONNREFUSED. */
function systemCode(error: unknown): string | undefined {
  if (error instanceof SendonceError) return systemCode(error.cause);
  if (error instanceof AggregateError) return systemCode(error.errors[0]);
  return (error as NodeJS.ErrnoException | undefined)?.code;
}

/** @throws {KafkaJSNonRetriableError} if a field is a string that no request can carry. */
export function checkLengths(fields: Readonly<Record<string, unknown>>): void {
  try {
    checkProtocolStrings(fields);
  } catch (error) {
    throw nonRetriable((error as Error).message);
  }
}
