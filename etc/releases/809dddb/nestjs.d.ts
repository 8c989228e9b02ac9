import { Consumer } from './consumer.js';
import { ConsumerDeserializer } from '@nestjs/microservices';
import { ConsumerOptions } from './consumer.js';
import { CustomTransportStrategy } from '@nestjs/microservices';
import { DynamicModule } from '@nestjs/common';
import { FactoryProvider } from '@nestjs/common';
import { FailureAction } from './consumer.js';
import { KafkaContext } from '@nestjs/microservices';
import type { MessageContext } from './consumer.js';
import { MessageHandler } from '@nestjs/microservices';
import { OffsetTransaction } from './consumer.js';
import { OnApplicationShutdown } from '@nestjs/common';
import { ProducerOptions } from './producer-core.js';
import { Server } from '@nestjs/microservices';
import type { Transport } from './producer-core.transport.js';
import { Transport as Transport_2 } from '@nestjs/microservices';
import { Verdict } from './consumer.js';
declare type AnyConsumerOptions<Action extends FailureAction> = ConsumerOptions<unknown, unknown, OffsetTransaction, unknown, Action>;
export declare class SendonceContext<Claim = unknown> extends KafkaContext {
    #private;
    getMessageContext(): MessageContext & Claim;
    getConsumer(): never;
    getProducer(): never;
}
export declare class SendonceModule implements OnApplicationShutdown {
    #private;
    onApplicationShutdown(): Promise<void>;
    static forRoot(options: SendonceModuleOptions): DynamicModule;
    static forRootAsync(options: SendonceModuleAsyncOptions): DynamicModule;
}
export declare interface SendonceModuleAsyncOptions {
    readonly imports?: DynamicModule['imports'];
    readonly inject?: FactoryProvider['inject'];
    readonly useFactory: (...injected: never[]) => SendonceModuleOptions | Promise<SendonceModuleOptions>;
}
export declare interface SendonceModuleOptions extends Omit<ProducerOptions, 'transport'> {
    readonly transport: Transport | (() => Transport);
    readonly closeTimeoutMs?: number | undefined;
}
export declare class SendonceStrategy extends Server implements CustomTransportStrategy {
    #private;
    transportId: Transport_2 | symbol;
    readonly propagatesEventHandlerErrors: boolean;
    constructor({ parser, deserializer, ...options }: SendonceStrategyOptions<FailureAction>);
    addHandler(pattern: unknown, handler: MessageHandler, isEventHandler?: boolean, extras?: Record<string, unknown>): void;
    listen(callback: (error?: unknown) => void): Promise<void>;
    close(): Promise<void>;
    unwrap<T = Consumer>(): T;
    on(): never;
}
export declare interface SendonceStrategyOptions<Action extends FailureAction = Verdict> extends Omit<AnyConsumerOptions<Action>, 'topics' | 'handle' | 'handleBatch'> {
    readonly parser?: {
        readonly keepBinary?: boolean;
        readonly maxMessageSize?: number;
    } | undefined;
    readonly deserializer?: ConsumerDeserializer | undefined;
}
export { }
