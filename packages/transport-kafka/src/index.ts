/** Connects the sendonce producer to a Kafka cluster. */

export type { BrokerAddress, ConnectionOpener, OpenConnection } from './connection/connection-opener.ts';
export type { RequestEvent, SentRequest } from './connection/request-events.ts';
export type { SocketFactory } from './dial.ts';
export { createKafkaTransport } from './kafka-transport.ts';
export { type KafkajsCodec, type KafkajsCodecs, type KafkajsCodecsOptions, kafkajsCodecs } from './kafkajs-codecs.ts';
export type { KafkaTransportOptions } from './options.ts';
export type {
  OAuthBearerToken,
  SaslOptions,
  SaslPassword,
  SaslPlugIn,
} from './sasl/sasl-options.ts';
export type { TlsProvider } from './tls-options.ts';
