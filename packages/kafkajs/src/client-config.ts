import { type FieldReader, flag, longestTimerMs, number, text, withDefault } from '@sendonce/foundation/option-reader';
import type { KafkaTransportOptions } from '@sendonce/transport-kafka';
import type { KafkaConfig } from 'kafkajs-original';
import { nonRetriable } from './errors.ts';
import { unknownOptionCheck } from './unknown-options.ts';

const clientOptions = [
  ...['brokers', 'ssl', 'sasl', 'clientId', 'socketFactory', 'logLevel', 'logCreator', 'retry', 'requestTimeout'],
  ...['connectionTimeout', 'authenticationTimeout', 'reauthenticationThreshold', 'enforceRequestTimeout'],
];
const checkOptions = unknownOptionCheck('new Kafka()', clientOptions);

/** In kafkajs's configuration, `null` means the default. */
export const read = <T>(reader: FieldReader<T>, given: unknown, field: string): T => reader(given ?? undefined, field);
export const anyNumber = (byDefault: number) => number(byDefault, { max: Number.POSITIVE_INFINITY });
export const timer = (ms: number): number => Math.min(Math.ceil(ms), longestTimerMs);

/** Includes inherited options and getters, which kafkajs reads too. */
export function copyOfClientConfig(config: KafkaConfig): KafkaConfig {
  return { ...config, ...Object.fromEntries(clientOptions.map((name) => [name, Reflect.get(config, name)])) };
}

/** @throws {KafkaJSNonRetriableError} if only kafkajs can serve this client. */
export function checkClient(client: KafkaConfig): void {
  // kafkajs runs on Node 14, and npm only warns of `engines`. The check looks for a built-in, because Bun and Deno may report an older
  // version of Node than they can stand in for.
  if (typeof Promise.try !== 'function')
    throw nonRetriable(`@sendonce/kafkajs requires Node 26 or later, not ${process.versions.node}.`);
  checkOptions(client);
  if (client.enforceRequestTimeout === false) {
    throw nonRetriable(
      'enforceRequestTimeout: false is not supported, because a lost response would block a partition forever. Remove it, or raise requestTimeout.',
    );
  }
}

/** The connection options that producers and consumers read alike. */
export function readTransport(client: KafkaConfig, allowAutoTopicCreation: unknown): KafkaTransportOptions {
  return {
    brokers: client.brokers,
    clientId: read(withDefault('kafkajs', text), client.clientId || undefined, 'clientId'),
    sasl: (client.sasl || undefined) as KafkaTransportOptions['sasl'],
    // kafkajs sends credentials to every broker, as its admin client in this process does.
    unencryptedCredentialsTo: ['*'],
    socketFactory: client.socketFactory,
    connectionTimeout: client.connectionTimeout,
    authenticationTimeout: client.authenticationTimeout,
    reauthenticationThreshold: client.reauthenticationThreshold,
    allowAutoTopicCreation: read(withDefault(true, flag), allowAutoTopicCreation, 'allowAutoTopicCreation'),
  };
}
