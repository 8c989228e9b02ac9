import { CompressionCodec } from './kafka-protocol.record-batch.js';
import { ConnectionOptions } from 'node:tls';
import { ProtocolTransport } from './kafka-protocol.transport.js';
import { Runtime } from './kafka-protocol.common.js';
import { Socket } from 'node:net';
export declare interface BrokerAddress {
    readonly host: string;
    readonly port: number;
}
export declare interface ConnectionOpener {
    open(address: BrokerAddress, signal: AbortSignal, onProgress?: () => void): Promise<OpenConnection>;
}
export declare function createKafkaTransport(options: KafkaTransportOptions<SaslPasswordParameter>): ProtocolTransport;
export declare interface KafkajsCodec {
    compress(encoder: {
        readonly buffer: Buffer;
    }): Promise<Uint8Array>;
    decompress(bytes: Buffer): Promise<Uint8Array>;
}
export declare type KafkajsCodecs = {
    readonly [id in CompressionCodec['id']]?: () => KafkajsCodec;
};
export declare function kafkajsCodecs(options?: KafkajsCodecsOptions): Promise<KafkajsCodecs>;
export declare interface KafkajsCodecsOptions {
    readonly maxDecompressedBytes?: number | undefined;
}
export declare interface KafkaTransportOptions<Password extends SaslPassword = string> {
    readonly brokers: string | readonly string[] | (() => string | readonly string[] | Promise<string | readonly string[]>);
    readonly clientId?: string | undefined;
    readonly ssl?: boolean | string | ConnectionOptions | TlsProvider | undefined;
    readonly sasl?: SaslOptions<Password> | SaslPlugIn | undefined;
    readonly unencryptedCredentialsTo?: readonly string[] | undefined;
    readonly socketFactory?: SocketFactory | undefined;
    readonly connectionTimeoutMs?: number | undefined;
    readonly connectionMaxIdleMs?: number | undefined;
    readonly authenticationTimeoutMs?: number | undefined;
    readonly reauthenticationThresholdMs?: number | undefined;
    readonly requestTimeoutMs?: number | undefined;
    readonly allowAutoTopicCreation?: boolean | undefined;
    readonly connectionOpener?: ConnectionOpener | undefined;
    readonly onRequest?: ((event: RequestEvent) => void) | undefined;
    readonly runtime?: Runtime | undefined;
    readonly connectionTimeout?: number | undefined;
    readonly authenticationTimeout?: number | undefined;
    readonly reauthenticationThreshold?: number | undefined;
    readonly requestTimeout?: number | undefined;
    readonly enforceRequestTimeout?: boolean | undefined;
    readonly retry?: object | undefined;
    readonly logLevel?: number | undefined;
    readonly logCreator?: unknown | undefined;
}
declare type Log = (message: string, extra?: object) => void;
export declare interface OAuthBearerToken {
    readonly value: string;
    readonly extensions?: Readonly<Record<string, string>> | undefined;
}
export declare interface OpenConnection {
    readonly socket: Socket;
    readonly tcpSocket?: Socket | undefined;
    onData(listener: (chunk: Buffer) => void): void;
    readonly readInto?: ((nextSpace: () => Buffer | null) => void) | undefined;
    readonly sessionLifetimeMs: number;
}
export declare type RequestEvent = 
(SentRequest & {
    readonly kind: 'completed';
    readonly responseBytes: number;
})
| (SentRequest & {
    readonly kind: 'timed-out';
})
| {
    readonly kind: 'queue-size';
    readonly address: string;
    readonly queueSize: number;
};
export declare type SaslOptions<Password extends SaslPassword = string> = {
    readonly mechanism: 'plain' | 'scram-sha-256' | 'scram-sha-512';
    readonly username: string;
    readonly password: Password;
} | {
    readonly mechanism: 'oauthbearer';
    readonly oauthBearerProvider: () => Promise<OAuthBearerToken>;
} | {
    readonly mechanism: 'aws';
    readonly authorizationIdentity: string;
    readonly accessKeyId: string;
    readonly secretAccessKey: string;
    readonly sessionToken?: string | undefined;
};
export declare type SaslPassword = string | (() => string | Promise<string>);
export declare type SaslPasswordParameter = any;
export declare interface SaslPlugIn {
    readonly mechanism: string;
    readonly authenticationProvider: (connection: SaslPlugInConnection) => {
        authenticate(): Promise<void>;
    };
}
declare interface SaslPlugInConnection {
    readonly host: string;
    readonly port: number;
    readonly logger: SaslPlugInLogger;
    readonly saslAuthenticate: <Response>(exchange: {
        readonly request: {
            readonly encode: () => Buffer | Promise<Buffer>;
        };
        readonly response?: {
            readonly decode: (response: Buffer) => Buffer | Promise<Buffer>;
            readonly parse: (response: Buffer) => Response;
        } | undefined;
    }) => Promise<Response | undefined>;
}
declare interface SaslPlugInLogger {
    readonly debug: Log;
    readonly info: Log;
    readonly warn: Log;
    readonly error: Log;
    readonly namespace: (name: string) => SaslPlugInLogger;
    readonly setLogLevel: (level: number) => void;
}
export declare interface SentRequest {
    readonly address: string;
    readonly apiKey: number;
    readonly apiName: string;
    readonly apiVersion: number;
    readonly correlationId: number;
    readonly queuedMs: number;
    readonly durationMs: number;
}
export declare type SocketFactory = (address: {
    readonly host: string;
    readonly port: number;
    readonly ssl: ConnectionOptions;
    readonly onConnect: () => void;
}) => Socket;
export declare type TlsProvider = () => true | ConnectionOptions | Promise<true | ConnectionOptions>;
export { }
