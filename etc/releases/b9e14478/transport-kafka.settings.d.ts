import { ConnectionOptions } from 'node:tls';
import { Runtime } from './kafka-protocol.common.js';
import { Socket } from 'node:net';
declare interface BrokerAddress {
    readonly host: string;
    readonly port: number;
}
declare interface ConnectionOpener {
    open(address: BrokerAddress, signal: AbortSignal, onProgress?: () => void): Promise<OpenConnection>;
}
export declare interface KafkaSettingsSources<Password extends SaslPassword = string> {
    readonly env?: Readonly<Record<string, string | undefined>> | undefined;
    readonly file?: string | URL | undefined;
    readonly overrides?: Partial<KafkaTransportOptions<Password>> | undefined;
}
declare interface KafkaTransportOptions<Password extends SaslPassword = string> {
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
declare interface OAuthBearerToken {
    readonly value: string;
    readonly extensions?: Readonly<Record<string, string>> | undefined;
}
declare interface OpenConnection {
    readonly socket: Socket;
    readonly tcpSocket?: Socket | undefined;
    onData(listener: (chunk: Buffer) => void): void;
    readonly readInto?: ((nextSpace: () => Buffer | null) => void) | undefined;
    readonly sessionLifetimeMs: number;
}
export declare function readKafkaSettings(sources?: KafkaSettingsSources<SaslPasswordParameter>): KafkaTransportOptions;
declare type RequestEvent = 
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
declare type SaslOptions<Password extends SaslPassword = string> = {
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
declare type SaslPassword = string | (() => string | Promise<string>);
declare type SaslPasswordParameter = any;
declare interface SaslPlugIn {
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
declare interface SentRequest {
    readonly address: string;
    readonly apiKey: number;
    readonly apiName: string;
    readonly apiVersion: number;
    readonly correlationId: number;
    readonly queuedMs: number;
    readonly durationMs: number;
}
declare type SocketFactory = (address: {
    readonly host: string;
    readonly port: number;
    readonly ssl: ConnectionOptions;
    readonly onConnect: () => void;
}) => Socket;
declare type TlsProvider = () => true | ConnectionOptions | Promise<true | ConnectionOptions>;
export { }
