import { Client } from './client.js';
import { Consumer } from './consumer.js';
import type { ConsumerDeserializer } from '@nestjs/microservices';
import type { ConsumerOptions } from './consumer.js';
import { CustomTransportStrategy } from '@nestjs/microservices';
import { DynamicModule } from '@nestjs/common';
import { FactoryProvider } from '@nestjs/common';
import { FailureAction } from './consumer.js';
import { KafkaContext } from '@nestjs/microservices';
import type { MessageContext } from './consumer.js';
import { MessageHandler } from '@nestjs/microservices';
import type { OffsetTransaction } from './consumer.js';
import { OnApplicationShutdown } from '@nestjs/common';
import type { Producer } from './producer-core.js';
import { ProducerOptions } from './producer-core.js';
import type { Serializer } from '@nestjs/microservices';
import { Server } from '@nestjs/microservices';
import type { Transport } from './kafka-protocol.transport.js';
import { Transport as Transport_2 } from '@nestjs/microservices';
import type { Verdict } from './consumer.js';
declare type ConsumeOptionsOf<Client> = Pick<SendonceStrategyOptions, 'parser' | 'deserializer' | 'serializer' | 'producer'> & (Client extends {
    consume(options: infer Plain): unknown;
    consume(options: infer WithStore): unknown;
    consume(options: infer WithoutKeys): unknown;
} ? Omit<Plain, 'topics' | 'handle' | 'handleBatch'> | Omit<WithStore, 'topics' | 'handle' | 'handleBatch'> | Omit<WithoutKeys, 'topics' | 'handle' | 'handleBatch'> : never);
declare type InjectedClientOptions = [unknown] extends [WidestClient] ? never : LateClientOptions<WidestClient>;
declare type LateClientOptions<Client> = {
    readonly client: () => void;
} & ConsumeOptionsOf<Client>;
export declare const SENDONCE_CLIENT: unique symbol;
export declare interface SendonceClient {
    readonly producer: Producer;
    consume(options: never): Promise<unknown>;
    close(options: {
        readonly timeoutMs?: number | undefined;
    }): Promise<void>;
}
export declare class SendonceContext<Claim = unknown> extends KafkaContext {
    #private;
    getConsumer(): ReturnType<KafkaContext['getConsumer']>;
    getMessageContext(): MessageContext & Claim;
    getProducer(): never;
}
export declare class SendonceModule implements OnApplicationShutdown {
    #private;
    onApplicationShutdown(): Promise<void>;
    static forRoot(options: SendonceModuleOptions | SendonceModuleClientOptions): DynamicModule;
    static forRootAsync(options: SendonceModuleAsyncOptions): DynamicModule;
}
export declare interface SendonceModuleAsyncOptions {
    readonly imports?: DynamicModule['imports'];
    readonly inject?: FactoryProvider['inject'];
    readonly useFactory: (...injected: never[]) => SendonceModuleOptions | SendonceModuleClientOptions | Promise<SendonceModuleOptions | SendonceModuleClientOptions>;
}
export declare interface SendonceModuleClientOptions<Client extends SendonceClient = SendonceClient> {
    readonly client: Client;
    readonly closeTimeoutMs?: number | undefined;
}
export declare interface SendonceModuleOptions extends Omit<ProducerOptions, 'transport'> {
    readonly transport: Transport | (() => Transport);
    readonly closeTimeoutMs?: number | undefined;
}
export declare class SendonceStrategy<Client extends SendonceClient = SendonceClient> extends Server implements CustomTransportStrategy {
    #private;
    transportId: Transport_2 | symbol;
    readonly propagatesEventHandlerErrors: boolean;
    constructor(given: InjectedClientOptions);
    constructor(given: LateClientOptions<Client>);
    constructor(given: SendonceStrategyOptions<FailureAction> | SendonceStrategyClientOptions<Client>);
    addHandler(pattern: unknown, handler: MessageHandler, isEventHandler?: boolean, extras?: Record<string, unknown>): void;
    listen(callback: (error?: unknown) => void): Promise<void>;
    close(): Promise<void>;
    unwrap<T = Consumer>(): T;
    on(): never;
}
export declare type SendonceStrategyClientOptions<Client extends SendonceClient> = {
    readonly client: Client;
} & ConsumeOptionsOf<Client>;
export declare interface SendonceStrategyOptions<Action extends FailureAction = Verdict> extends Omit<ConsumerOptions<unknown, unknown, OffsetTransaction, unknown, Action>, 'topics' | 'handle' | 'handleBatch'> {
    readonly parser?: {
        readonly keepBinary?: boolean;
        readonly maxMessageSize?: number;
    } | undefined;
    readonly deserializer?: ConsumerDeserializer | undefined;
    readonly serializer?: Serializer | undefined;
    readonly producer?: Producer | undefined;
}
declare type WidestClient = Client<unknown, 'redis'>;
export { }
