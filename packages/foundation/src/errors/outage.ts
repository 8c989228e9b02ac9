import { TransportError } from './errors.ts';

/** Whether Kafka is unreachable in a way that waiting may fix. Wrong credentials, for example, are not an outage. */
export function isKafkaOutage(error: unknown): error is TransportError {
  return error instanceof TransportError && error.retriable;
}
