declare type AnyLogger = {
    info(message: string): void;
    warn(message: string): void;
} | {
    log(message: string): void;
    warn(message: string): void;
} | ((entry: LogEntry) => void);
export declare function arrayOf<T>(what: string, readItem: FieldReader<T>, { min }?: {
    readonly min?: number | undefined;
}): FieldReader<T[]>;
export declare function callback<T>(what: string): FieldReader<T>;
export declare function checkFields(what: string, given: unknown, known: readonly string[]): void;
export declare const codec: FieldReader<CompressionCodec>;
declare interface CompressionCodec {
    readonly name: string;
    readonly id: 1 | 2 | 3 | 4;
    compress(bytes: Uint8Array): Uint8Array | Promise<Uint8Array>;
    decompress(bytes: Uint8Array, maxBytes: number): Uint8Array;
}
export declare function describe(given: unknown): string;
export declare function duration(byDefault?: number, { minMs, maxMs }?: DurationBounds): FieldReader<number>;
declare interface DurationBounds {
    readonly minMs?: number | undefined;
    readonly maxMs?: number | undefined;
}
export declare function fail(field: string, expected: string, given: unknown): never;
export declare type FieldReader<T> = (given: unknown, field: string) => T;
export declare type FieldReaders<T> = {
    readonly [K in keyof T]-?: FieldReader<T[K]>;
};
export declare const flag: FieldReader<boolean>;
export declare function flagFromText(given: unknown): unknown;
export declare function isPlainObject(given: unknown): given is Record<string, unknown>;
export declare function limit(byDefault: number, { min }?: NumberBounds): FieldReader<number>;
export declare function listFromText(text: string): string[];
export declare function listOf<T>(what: string, readItem: FieldReader<T>, bounds?: {
    readonly min?: number | undefined;
}): FieldReader<T[]>;
declare interface LogEntry extends LogFields {
    readonly level: 'info' | 'warn';
    readonly message: string;
}
declare interface LogFields {
    readonly code?: string | undefined;
    readonly clientId?: string | undefined;
    readonly groupId?: string | undefined;
    readonly namespace?: string | undefined;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly offset?: string | undefined;
    readonly err?: LoggedError | undefined;
}
declare interface LoggedError {
    readonly name: string;
    readonly message: string;
    readonly code?: string;
    readonly deliveryStatus?: 'not-stored' | 'unknown';
    readonly stack: string;
    readonly cause?: LoggedError;
}
export declare const logger: FieldReader<AnyLogger | undefined>;
export declare const longestTimerMs: number;
export declare function number(byDefault: number, { min, max }?: NumberBounds): FieldReader<number>;
declare interface NumberBounds {
    readonly min?: number | undefined;
    readonly max?: number | undefined;
}
export declare function numberFromText(given: unknown): unknown;
export declare function oneOf<const T extends string>(choices: readonly T[], byDefault: T): FieldReader<T>;
export declare function optional<T>(read: FieldReader<T>): FieldReader<T | undefined>;
export declare function readOptions<T>(what: string, given: unknown, readers: FieldReaders<T>): T;
export declare type Resolved<T> = {
    readonly [K in keyof T]-?: Exclude<T[K], undefined>;
};
declare interface Runtime {
    monotonicMs(): number;
    wallClockMs(): number;
    schedule(delayMs: number, callback: () => void): TimerHandle;
    cancel(timer: TimerHandle): void;
    endOfTurn(callback: () => void): void;
    random(): number;
}
export declare const runtime: FieldReader<Runtime>;
export declare const text: FieldReader<string>;
declare type TimerHandle = unknown;
export declare function tlsFromText<T extends object>(given: T): T;
export declare function unquoted(text: string): string;
export declare function wholeNumber(byDefault: number | undefined, { min, max }?: NumberBounds): FieldReader<number>;
export declare function withDefault<T>(byDefault: T, read: FieldReader<T>): FieldReader<T>;
export declare function withMethods<T>(...methods: readonly (keyof T & string)[]): FieldReader<T>;
export { }
