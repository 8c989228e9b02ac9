export declare class AdaptiveTimeout {
    #private;
    constructor(longestMs?: number);
    get ms(): number;
    get hasTimedOut(): boolean;
    succeeded(afterMs: number): void;
    failed(afterMs: number): void;
    backOff(atLeastMs?: number): void;
}
export declare const afterMicrotasks: (callback: () => void) => void;
export declare function allEnded<T>(promises: readonly T[]): Promise<Awaited<T>[]>;
export declare type AnyLogger = {
    info(message: string): void;
    warn(message: string): void;
} | {
    log(message: string): void;
    warn(message: string): void;
} | ((entry: LogEntry) => void);
export declare function backoffMs({ retryBackoffMs, retryBackoffMaxMs }: RetryPolicyOptions, failures: number, random: number): number;
export declare function bigintAsString(_: string, field: unknown): unknown;
declare interface CallerContext<Value> {
    run<T>(value: Value, work: () => T): T;
    getStore(): Value | undefined;
    disable(): void;
}
export declare const captureContext: () => <T>(work: () => T) => T;
export declare function causesOf(thrown: unknown): unknown[];
export declare const channel: (name: string) => {
    readonly hasSubscribers: boolean;
    publish(message: unknown): void;
};
export declare class ConfigError extends SendonceError {
    readonly name = "ConfigError";
    readonly fields: readonly string[];
    constructor(message: string, fields: readonly string[], options?: ErrorOptions);
}
export declare const createCallerContext: <Value>() => CallerContext<Value>;
export declare const defaultRequestTimeoutMs = 30000;
export declare const emitWarning: (message: string, code: string) => void;
export declare const endOfTurn: (callback: () => void) => void;
export declare function fieldOf(thrown: unknown, field: PropertyKey): unknown;
export declare type FieldPath = readonly (string | number)[];
export declare function guarded<T>(call: () => T): T | undefined;
export declare function holderOf(root: unknown, path: FieldPath): Record<string | number, unknown>;
export declare function ignoreErrorEvents(pool: object): void;
export declare function inOneLine(text: string, maxCharacters: number): string;
export declare function isEarlierPosition(entry: Position, own: Omit<Position, 'topicId'> & Partial<Position>): boolean;
export declare function isKafkaOutage(error: unknown): error is TransportError;
export declare function isLogger(given: unknown): given is AnyLogger;
export declare function issuesText(issues: readonly unknown[]): string;
export declare const isTopicName: (name: unknown) => name is string;
export declare function log(logger: AnyLogger | undefined, level: LogEntry['level'], message: string, details: LogDetails): void;
export declare interface LogDetails extends Omit<LogFields, 'err' | 'offset'> {
    readonly offset?: bigint | number | undefined;
    readonly err?: unknown;
}
export declare interface LogEntry extends LogFields {
    readonly level: 'info' | 'warn';
    readonly message: string;
}
export declare interface LogFields {
    readonly code?: string | undefined;
    readonly clientId?: string | undefined;
    readonly groupId?: string | undefined;
    readonly namespace?: string | undefined;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly offset?: string | undefined;
    readonly err?: LoggedError | undefined;
}
export declare interface LoggedError {
    readonly name: string;
    readonly message: string;
    readonly code?: string;
    readonly deliveryStatus?: 'not-stored' | 'unknown';
    readonly stack: string;
    readonly cause?: LoggedError;
}
export declare function loggedError(thrown: unknown, line: string, depth?: number): LoggedError;
export declare const longestThrottleMs = 300000;
export declare function messageOf(thrown: unknown): string;
export declare function namedMessageOf(thrown: unknown): string;
export declare type OutsideCallers = <T>(work: () => T) => T;
export declare const outsideCallers: OutsideCallers;
export declare function parsePositions(value: string): {
    entries: readonly Position[];
    digest: string | undefined;
};
export declare function pathId(path?: readonly unknown[]): string;
export declare const platformRuntime: Runtime;
declare interface Position {
    readonly topic: string;
    readonly partition: number;
    readonly offset: bigint;
    readonly topicId: string | undefined;
}
export declare const positionsHeader = "sendonce-positions";
export declare function printed(value: unknown): string;
export declare interface ProbeResult {
    readonly value?: unknown;
    readonly issues?: readonly {
        readonly path?: readonly unknown[] | undefined;
    }[] | undefined;
}
export declare type Probing<Result> = Generator<unknown, Result, ProbeResult>;
export declare class ProtocolError extends SendonceError {
    readonly name = "ProtocolError";
    readonly errorCode: number;
    readonly errorName: string;
    constructor(message: string, errorCode: number, options?: ProtocolErrorOptions);
}
declare interface ProtocolErrorOptions extends ErrorOptions {
    readonly retriable?: boolean | undefined;
}
export declare function reasonOf(thrown: unknown, maxCharacters?: number): string;
export declare function recognise(name: string, errorClass: {
    readonly prototype: Error;
}): void;
export declare interface RetryPolicyOptions {
    readonly retryBackoffMs: number;
    readonly retryBackoffMaxMs: number;
}
export declare class RunningItems<Item> implements Iterable<Item> {
    #private;
    add(item: Item): () => void;
    [Symbol.iterator](): Iterator<Item>;
}
export declare function runProbes<Result>(probing: Probing<Result>, validate: (input: unknown) => ProbeResult | PromiseLike<ProbeResult>, isFatal?: (thrown: unknown) => boolean): Result | Promise<Result>;
export declare interface Runtime {
    monotonicMs(): number;
    wallClockMs(): number;
    schedule(delayMs: number, callback: () => void): TimerHandle;
    cancel(timer: TimerHandle): void;
    endOfTurn(callback: () => void): void;
    random(): number;
}
export declare function runWrapped<T>(wrap: (work: () => void) => unknown, work: () => T): T;
export declare function scheduleLastCall(runtime: Runtime, delayMs: number, callback: () => void): () => void;
export declare class SendonceError extends Error {
    readonly name: string;
    readonly code: string;
    readonly retriable: boolean;
    constructor(message: string, { code, retriable, ...options }: SendonceErrorOptions);
}
declare interface SendonceErrorOptions extends ErrorOptions {
    readonly code: string;
    readonly retriable?: boolean | undefined;
}
export declare type TimerHandle = unknown;
export declare class TransportError extends SendonceError {
    readonly name: string;
    readonly sent: 'no' | 'maybe';
    readonly kind: TransportErrorKind | undefined;
    constructor(message: string, { sent, kind, code, retriable, ...options }: TransportErrorOptions);
}
export declare type TransportErrorKind = 'closed' | 'unreachable';
declare interface TransportErrorOptions extends ErrorOptions {
    readonly sent: 'no' | 'maybe';
    readonly kind?: TransportErrorKind | undefined;
    readonly code?: string | undefined;
    readonly retriable?: boolean | undefined;
}
export declare function visitParts(output: unknown, visit: (part: unknown, path: FieldPath) => void): void;
export declare function within(timeoutMs: number, work: Promise<unknown>, runtime: Runtime): Promise<boolean>;
export declare function withoutCredentials(text: string): string;
export declare function withoutPauses(runtime: Runtime): Runtime;
export declare const withRejectionsHandled: <T>(work: () => T) => T;
export declare function writeLog(logger: AnyLogger, level: LogEntry['level'], line: string, details: LogDetails): unknown;
export { }
