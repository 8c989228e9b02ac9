import type { ISocketFactory } from 'kafkajs';
import type { KafkaConfig } from 'kafkajs';
import type { Mechanism } from 'kafkajs';
import { Runtime } from './producer-core.transport.js';
import type { SASLOptions } from 'kafkajs';
import type { Socket } from 'node:net';
import { Transport } from './producer-core.transport.js';
export declare interface BrokerAddress {
    readonly host: string;
    readonly port: number;
}
export declare interface ConnectionOpener {
    open(address: BrokerAddress, signal: AbortSignal): Promise<OpenConnection>;
}
export declare function createKafkaTransport(options: KafkaTransportOptions): Transport;
export declare interface KafkaTransportOptions {
    readonly brokers: readonly string[] | KafkaConfig['brokers'];
    readonly clientId?: string;
    readonly ssl?: KafkaConfig['ssl'];
    readonly sasl?: SASLOptions | Mechanism;
    readonly socketFactory?: ISocketFactory;
    readonly connectionTimeoutMs?: number;
    readonly authenticationTimeoutMs?: number;
    readonly reauthenticationThresholdMs?: number;
    readonly requestTimeoutMs?: number;
    readonly allowAutoTopicCreation?: boolean;
    readonly connectionOpener?: ConnectionOpener;
    readonly runtime?: Runtime;
    readonly connectionTimeout?: number;
    readonly authenticationTimeout?: number;
    readonly reauthenticationThreshold?: number;
    readonly requestTimeout?: number;
    readonly enforceRequestTimeout?: boolean;
    readonly retry?: KafkaConfig['retry'];
    readonly logLevel?: KafkaConfig['logLevel'];
    readonly logCreator?: KafkaConfig['logCreator'];
}
export declare interface OpenConnection {
    readonly socket: Socket;
    onData(listener: (chunk: Buffer) => void): void;
    readonly sessionLifetimeMs: number;
}
export { }
