import { AnyErrorCode } from './kafka-protocol.common.js';
import type { EventEmitter } from 'node:events';
import { SendonceError } from './kafka-protocol.common.js';
declare class AbortCause {
    #private;
    fullDisk: DedupError | null;
    get isAborted(): boolean;
    noteFailure(error: unknown, autosave: boolean | null): void;
    noteSpace(error: unknown): void;
    noteRollback(): void;
    explain(error: unknown): unknown;
}
export declare interface Activity {
    readonly idleMs: number;
    readonly statementMs: number;
    readonly processId: number | null;
}
declare interface AnyAttempt {
    readonly version: string;
    readonly id: number;
    readonly isRunning: boolean;
    readonly outer: AnyAttempt | null;
    readonly session: object | null;
    readonly owner: object | null;
}
declare interface AnyScope {
    readonly attempt: AnyAttempt | null;
    readonly side: 'inside' | 'outside' | 'own' | 'listener';
}
export declare class ArrayParameter {
    #private;
    readonly values: readonly Element[];
    constructor(type: keyof typeof oids, values: readonly Element[]);
    binary(): Buffer | string;
}
export declare const Attempt: typeof LocalAttempt;
export declare type Attempt = LocalAttempt;
export declare interface AttemptOwner {
    report(finding: Finding): void;
}
declare class Autosave implements StatementSaver {
    #private;
    constructor(host: Pick<SessionHost, 'exec'>);
    run<Result>(send: () => Promise<Result>, isSaved: boolean): Promise<Result>;
    hasUndone(error: unknown): boolean;
    takeRelease(): Statement[];
    forget(): void;
}
export declare const bare: (name: string) => string;
export declare function beforePoolEnds(pool: object, lastUse: () => Promise<unknown>): () => void;
declare interface Begun<Client> {
    readonly connection: Connection<Client>;
    readonly results: Results;
}
declare interface CallbackMark {
    readonly id: number;
    readonly parent: CallbackMark | null;
    isUsed: boolean;
    origin?: Origin;
    waits?: {
        start(): void;
        stop(): void;
    };
}
export declare interface CallRecord {
    readonly result?: string | null;
    readonly state?: CallState;
    readonly isOfOtherPayload?: boolean;
}
export declare interface CallRecords {
    readonly found: FoundCalls | null;
    readonly runningWrites: Promise<void> | null;
    admit(name: string): void;
    during<T>(name: string, work: (found: FoundCalls) => Promise<T>): Promise<T>;
    write(states: ReadonlyMap<string, CallState>, keepMs: number): Promise<void>;
    record(name: string, result: string | null, isLate?: boolean, onSecond?: () => void): Promise<string | null>;
    removeWithCommit(names: readonly string[]): void;
    onEnd(listener: (isCommitted: boolean) => Promise<void>): void;
}
export declare function callSite(): () => string | null;
export declare interface CallState {
    readonly startedAtMs: number;
    readonly startStep: number;
    readonly endStep?: number | undefined;
    readonly isInDoubt: boolean;
    readonly isOnlyUnclear?: true | undefined;
    readonly hadOtherPayload?: true | undefined;
    readonly whyResultLost?: string | undefined;
    readonly failedResponse?: {
        readonly status: number;
        readonly excerpt: string;
    } | undefined;
    readonly failures: readonly {
        readonly step: number;
        readonly error: unknown;
    }[];
}
export declare interface Claim {
    readonly hasTransaction: boolean;
    readonly isStrict?: boolean | undefined;
    readonly headers: () => unknown;
    nextKey(message: object | undefined, subject: string): string | null;
    readonly eventKey: string;
    callKey(name: string): string;
    readonly callRecords: CallRecords | null;
}
export declare function clientForEvents<Client>(client: Client, topic: string | null, keys?: unknown[]): Client;
declare class ClientLink {
    #private;
    client: object;
    send: Send | undefined;
    get isDetached(): boolean;
    attach(client: object, send?: Send): void;
    detach(): void;
    invoke(method: PropertyKey, args: readonly unknown[]): unknown;
}
export declare type ClientOf<Pool extends PostgresPool> = Pool['connect'] extends {
    (): Promise<infer Client extends PostgresClient>;
    (callback: never): unknown;
} ? Client : never;
declare interface ClientUse extends SessionUse {
    clientFor(connection: LogicalConnection): unknown;
}
export declare function columnNames(table: string): string;
export declare function columnsOf<T>(rows: readonly T[]): (type: keyof typeof oids, read: (row: T) => Element) => ArrayParameter;
export declare interface CompatiblePool extends EventEmitter, Readonly<Record<UnusedPoolMember, never>> {
    connect<Connection = PostgresClient>(): Promise<Connection>;
    query<Result = Promise<{
        readonly rows: unknown[];
    }>>(query: unknown, values?: unknown): Result;
    end(): Promise<void>;
}
declare interface Connection<Client> {
    readonly outage: DedupError | null;
    readonly isLeaseLost: boolean;
    readonly isOutsideTransaction: boolean;
    readonly mayBeKept: boolean;
    readonly mayBeUsedByOthers?: boolean;
    awaitSetUp?(): Promise<void> | undefined;
    noteLateSetUp?(): void;
    noteBackend?(processId: unknown): void;
    mayHaveDiedInPool?(error: unknown): boolean;
    send(statements: readonly Statement[], timeoutMs: number | null): Promise<Response_2>;
    sendWithNext(statements: readonly Statement[], onResults: (results: Results) => void): boolean;
    keepAlive(leaseMs: number, isBusy: () => boolean): void;
    verify(): Promise<void>;
    clientFor(session: HandlerSession): Client;
    confirmRefusal?(cleanUp: readonly Statement[]): Promise<boolean>;
    rollback(cleanUp?: readonly Statement[]): Promise<void>;
    retire?(): Promise<void>;
    release(isBroken: boolean): void;
}
declare type Control = {
    readonly kind: 'begin' | 'set';
    readonly modes: Modes;
} | {
    readonly kind: 'commit' | 'rollback';
    readonly chain: boolean;
} | {
    readonly kind: 'unsupported';
    readonly name: string;
};
export declare function createSchema(schema: string): string;
export declare class DedupConfigError extends DedupError {
    readonly name = "DedupConfigError";
    readonly fields: readonly string[];
    constructor(message: string, fields: readonly string[], options?: ErrorOptions);
}
export declare class DedupError extends SendonceError {
    readonly name: string;
}
export declare interface DedupErrorOptions extends ErrorOptions {
    readonly code: AnyErrorCode;
    readonly retriable?: boolean | undefined;
}
declare type DestinationCheck = (host: {
    readonly database: object;
    exec(sql: string): Promise<readonly Row[]>;
}, request: Request_2) => Promise<void> | undefined;
declare type Element = Buffer | string | number | bigint | null;
declare class ExpectedSetUp {
    #private;
    get requests(): number;
    noteLateRequest(awaited: number): void;
    noteTimeout(arrived: number): void;
}
export declare function explain(cause: unknown): unknown;
declare interface ExplainedStatement extends Statement {
    explain(error: unknown): unknown;
}
export declare interface Finding {
    readonly kind: 'escaped' | 'direct-send' | 'caught-error' | 'late' | 'own-lock' | 'own-connection' | 'paused-cursor' | 'overlap' | 'setting' | 'closed-connection' | 'session-lock' | 'destination' | 'lost-timeout' | 'unknown-destination' | 'after-failure' | 'leftover' | 'dropped-event' | 'spared-event' | 'wait' | 'turns';
    readonly what: string;
    site(): string | null;
}
declare interface Footprint {
    readonly isWork: boolean;
    readonly mayBeRead: boolean;
    readonly names: readonly string[];
    readonly reads: readonly string[];
    readonly locks: readonly string[];
    readonly settings: readonly Setting[];
    readonly sessionLock: 'lock' | 'unlock' | 'unlock all' | null;
}
export declare type ForeignQuery = (sql: string, parameters: string[]) => Promise<unknown>;
export declare type FoundCalls = ReadonlyMap<string, CallRecord>;
export declare interface FrequentRead {
    statements(): readonly Statement[];
    script(): string;
}
export declare interface HandlerClient {
    query(sql: string, parameters?: never[]): Promise<unknown>;
}
declare class HandlerSession implements RunnerSession {
    #private;
    mayHaveAborted: boolean;
    hasRolledBackToSavepoint: boolean;
    changesSettings: boolean;
    rollbacks: number;
    isOver: boolean;
    isRefused: boolean;
    readonly reads: ReadLog | null;
    readonly link: ClientLink;
    onLateUse: (() => void) | null;
    attempt: {
        readonly claim: Claim | null;
        report(finding: Finding): void;
    } | null;
    failsOnOverlap: boolean;
    autosave: boolean | null;
    constructor(host: SessionHost, reads?: ReadLog | null);
    get idleMs(): number;
    get statementMs(): number;
    onFailure(listener: () => void): void;
    holdsSlotOf(database: object): boolean;
    get running(): Promise<void> | null;
    get hasWritten(): boolean;
    get hasLastingWrite(): boolean;
    get closed(): boolean;
    get hasOverlapped(): boolean;
    get hasFailed(): boolean;
    get failure(): unknown;
    get retryCause(): unknown;
    get busy(): boolean;
    get hasWaiting(): boolean;
    run<Result>(connection: LogicalConnection, text: TextRequest<Result>): Promise<Result>;
    runOpaque<Result>(connection: LogicalConnection, sql: string, send: () => Promise<Result>): Promise<Result>;
    noteOpaqueError(error: unknown): void;
    placeEvent(publisher: LogicalConnection, topic: string | null, keys?: unknown[]): LogicalConnection;
    defer<Item>(connection: LogicalConnection, writerFor: (host: SessionHost) => Writer<Item> | Promise<Writer<Item>>, items: readonly Item[], bytes: number): Promise<void>;
    runOwn<Result>(connection: LogicalConnection, work: (host: SessionHost) => Promise<Result>): Promise<Result>;
    pause(until: Promise<void>): Promise<void>;
    admitUnawaited(timeoutMs: number): Promise<void>;
    close(timeoutMs: number): Promise<void>;
    reportAfterSuccess(): void;
    throwIfFailed(): void;
    fail(error: unknown): unknown;
    report(kind: Finding['kind'], what: string): void;
}
declare class Handovers<Client> {
    #private;
    offer(id: string, begun: Begun<Client>): void;
    take(id: string): Begun<Client> | null;
}
export declare class InProgressError extends DedupError {
    readonly name = "InProgressError";
    constructor(message: string, options?: ErrorOptions);
}
export declare const insufficientPrivilege = "42501";
export declare function intercept<T, Use>(mark: string, send: () => Promise<T>, instead: Interceptor<Use>): Promise<T>;
declare type Interceptor<Use> = (use: Use) => Promise<void>;
export declare function isIdentifier(name: unknown, maxLength?: number): name is string;
export declare type IsolationLevel = 'read committed' | 'repeatable read' | 'serializable';
export declare const isolationLevels: readonly IsolationLevel[];
export declare function joined<Database extends PostgresPool | {
    createQueryRunner(): unknown;
} | {
    $connect(): unknown;
} | {
    getQueryInterface(): unknown;
} | {
    queryBuilder(): unknown;
} | {
    readonly $pool: unknown;
} | {
    readonly selectDistinctOn: unknown;
} | {
    readonly selectFrom: unknown;
} | {
    readonly discoverEntity: unknown;
}>(database: Database): Database;
export declare function joinedPrisma<Pool extends PostgresPool, Database extends {
    readonly orm: unknown;
}>(pool: Pool, create: (pg: Pool) => Database): Database;
export declare class LeaseLostError extends DedupError {
    readonly name = "LeaseLostError";
    constructor(message: string, options?: ErrorOptions);
}
declare class LocalAttempt implements AnyAttempt {
    #private;
    static isAlwaysNeeded: boolean;
    static readonly noScope: Scope;
    readonly version: string;
    readonly id: number;
    readonly client: unknown;
    readonly session: HandlerSession | null;
    claim: Claim | null;
    onPoolUse: ((pool: object) => Error | null) | null;
    hasEscaped: boolean;
    readonly outer: AnyAttempt | null;
    constructor(client?: unknown, claim?: Claim | null);
    static current(): Attempt | null;
    static scope(): Scope;
    static within<T>(scope: Scope, work: () => T): T;
    static own<T>(work: () => T): T;
    static joinable({ attempt, side }?: Scope): Attempt | null;
    static joinableClient(): unknown;
    static withCallbackMark<T>(work: () => T): T;
    static get expectsTransaction(): boolean;
    static observed(): Attempt | null;
    static find(matches: (attempt: Attempt) => unknown): Attempt | null;
    static currentClaim(): Claim | null;
    static claimOf(client: object): Claim | null;
    static isInCallOf(session: HandlerSession): boolean;
    get owner(): AttemptOwner | null;
    get isRunning(): boolean;
    get hasFailed(): boolean;
    setOwner(owner: AttemptOwner): void;
    report(finding: Finding): void;
    run<T>(work: () => T | Promise<T>): Promise<T>;
    runCall<T>(work: () => T): Promise<Awaited<T>>;
}
export declare const lockNotAvailable = "55P03";
declare class LogicalConnection {
    readonly parent: LogicalConnection | null;
    checkDestination: DestinationCheck | null;
    hasOwnPool: ((database: object) => boolean) | null;
    onLateUse: ((error: Error) => void) | null;
    queuedBegins: number;
    pendingRequests: number;
    rollbacks: number;
    hasJustEnded: boolean;
    readonly keepsEvents: boolean;
    constructor(parent?: LogicalConnection | null, keepsEvents?: boolean);
}
export declare function missingPrivilege(cause: unknown): string;
declare interface Modes {
    readonly isolationLevel: IsolationLevel | null;
    readonly readOnly: boolean;
}
declare interface NamingWire {
    readonly parsedStatements?: Record<string, unknown>;
    close(target: {
        type: 'S';
        name: string;
    }): void;
}
export declare interface NestedScope {
    readonly client: unknown;
}
export declare function nestedTransaction<T>(attempt: Attempt, work: (nested: NestedScope) => Promise<T>): Promise<T>;
export declare function networkCode(cause: unknown): string;
export declare function noTransactionError(): SendonceError;
export declare function observePGlite(db: object & {
    isInTransaction?(): boolean;
}): void;
export declare function observePool(pool: object): void;
declare const oids: {
    readonly bytea: 17;
    readonly int8: 20;
    readonly int4: 23;
    readonly text: 25;
};
export declare const onPrimary = "/*NO LOAD BALANCE*/";
export declare interface Opening {
    readonly lock: Statement;
    readonly statement: Statement;
    readonly id: string | null;
    readonly inAdvance?: (() => Opening) | undefined;
}
declare interface Origin {
    readonly connection: LogicalConnection;
    readonly sender: LogicalConnection;
    readonly mark: CallbackMark | null;
    readonly parent: Origin | null;
    readonly askedAt: number;
    readonly begunAt: number;
    readonly hasTransaction: boolean;
    readonly isOpen: boolean;
}
export declare function otherVersionError(name: string, { version }: AnyAttempt): DedupConfigError;
export declare type OutboxClient = {
    query(sql: string, parameters: string[]): Promise<unknown>;
} | {
    execute(query: never): unknown;
} | {
    executeQuery(query: never): Promise<unknown>;
} | {
    $queryRawUnsafe(sql: string, ...parameters: string[]): PromiseLike<unknown>;
} | {
    raw(sql: string): unknown;
} | {
    afterCommit(callback: never): unknown;
} | {
    getTransactionContext(): unknown;
} | {
    unsafe(sql: string): unknown;
};
declare class OutdatedStatements {
    #private;
    noteFailure(query: unknown, error: unknown): void;
    closeIfOutdated(wire: NamingWire, query: unknown): void;
}
export declare function outside<T>(work: () => T): Promise<Awaited<T>>;
declare interface OwningPool extends PoolSessionState, SetUpPool {
    readonly mayKeepConnection: boolean;
    readonly maySetUpConnections: boolean;
    readonly hasConnectListener: boolean;
    readonly outdatedStatements: OutdatedStatements;
    readonly stream: unknown;
}
export declare const ownRefusal = "SDUP1";
export declare function ownRequest(database: SqlDatabase<unknown>, statements: readonly Statement[]): Promise<readonly Row[]>;
export declare function ownScript(database: SqlDatabase<unknown>, sql: string): Promise<readonly Row[]>;
export declare function ownTransaction<T>(database: SqlDatabase<unknown>, preamble: string, work: (query: Query, rows: readonly Row[]) => T | Promise<T>, preambleTimeoutMs?: number): Promise<T>;
declare interface ParsedStatement {
    readonly sql: string;
    readonly control: Control | null;
    readonly savepoint?: {
        readonly action: SavepointAction;
        readonly name: string | null;
    } | undefined;
}
export declare function parseTable(given: unknown, maxLength: number): {
    schema: string;
    name(suffix: string): string;
} | null;
declare class PendingWrites {
    #private;
    get isFull(): boolean;
    get isUsed(): boolean;
    add<Item>(writer: Writer<Item>, items: readonly Item[], bytes: number): void;
    take(isCommit: boolean): ExplainedStatement[];
    follow(action: SavepointAction, given: string | null): boolean;
}
declare class PgConnection<Client extends PostgresClient> implements Connection<Client> {
    #private;
    outage: DedupError | null;
    isLeaseLost: boolean;
    constructor(client: Client, pool: OwningPool);
    get isOutsideTransaction(): boolean;
    get mayBeKept(): boolean;
    get preparesStatements(): boolean | null;
    noteBackend(processId: unknown): void;
    get mayBeUsedByOthers(): boolean;
    mayHaveDiedInPool(error: unknown): boolean;
    noteLateSetUp(): void;
    awaitSetUp(): Promise<void> | undefined;
    send(given: readonly Statement[], timeoutMs: number | null): Promise<Response_2>;
    sendWithNext(statements: readonly Statement[], onResults: (results: Results) => void): boolean;
    clientFor(session: HandlerSession): Client;
    verify(): Promise<void>;
    keepAlive(leaseMs: number, isBusy: () => boolean): void;
    confirmRefusal(cleanUp: readonly Statement[]): Promise<boolean>;
    rollback(cleanUp?: readonly Statement[]): Promise<void>;
    retire(): Promise<void>;
    release(isBroken: boolean): void;
}
export declare class PgDatabase<Client extends PostgresClient> implements SqlDatabase<Client>, OwningPool {
    #private;
    readonly name = "postgres";
    readonly isRemote = true;
    readonly size: number | null;
    readonly limiter: PoolLimiter;
    readonly expectedSetUp: ExpectedSetUp;
    readonly outdatedStatements: OutdatedStatements;
    hasChangingSessions: boolean;
    lateConnections: number;
    lastConnection: PgConnection<Client> | undefined;
    static of<Client extends PostgresClient>(given: PostgresPool<Client>): PgDatabase<Client>;
    private constructor();
    watchPool<T>(onUse: () => Error | null, work: () => T): T;
    connect(timeoutMs: number): Promise<PgConnection<Client>>;
    script(sql: string, timeoutMs: number, check?: (results: Results) => void): Promise<Results>;
    read(read: FrequentRead, timeoutMs: number): Promise<readonly Row[]>;
    isPool(pool: object): boolean;
    get startOptions(): unknown;
    hasAddressOf(other: object | undefined): boolean;
    get stream(): unknown;
    get maySetUpConnections(): boolean;
    get hasConnectListener(): boolean;
    get hasWaitingCallers(): boolean;
    get mayKeepConnection(): boolean;
}
export declare class PGliteDatabase<Transaction extends PGliteTransaction> implements SqlDatabase<Transaction> {
    #private;
    readonly name = "pglite";
    readonly isRemote = false;
    lastConnection: Connection<Transaction> | undefined;
    constructor(db: PGliteDatabaseLike<Transaction> | {
        exec(sql: string): Promise<unknown>;
    });
    connect(_: number, waitMs: number): Promise<Connection<Transaction>>;
    script(sql: string, _: number, check?: (results: Results) => void): Promise<Results>;
}
export declare interface PGliteDatabaseLike<Transaction extends PGliteTransaction> {
    transaction(work: (transaction: Transaction) => Promise<unknown>): Promise<unknown>;
}
export declare interface PGliteTransaction {
    query(sql: string, parameters?: unknown[]): Promise<Result>;
    exec(sql: string): Promise<readonly Result[]>;
    rollback(): Promise<void>;
}
export declare function pinned(statements: string, declarations?: string): string;
declare interface Plan<Client> {
    readonly slots: PoolSlots | undefined;
    readonly database: SqlDatabase<Client>;
    readonly handovers: Handovers<Client>;
    readonly timeouts: Timeouts;
    readonly attempt: number;
    readonly isolationLevel: IsolationLevel | null;
    readonly maxTransactionMs: number | null;
}
export declare function poolBehind<Pool extends object>(pool: Pool): Pool;
declare class PoolLimiter implements PoolSlots {
    #private;
    lowerTo(limit: number): void;
    get hasWaiting(): boolean;
    take(successor: Successor | null): Promise<void> | undefined;
    reserveNext(): SlotWaiter | null;
    giveUp(): void;
}
declare interface PoolSessionState {
    hasChangingSessions: boolean;
}
declare interface PoolSlots {
    readonly hasWaiting: boolean;
    take(successor: Successor | null): Promise<void> | undefined;
    reserveNext(): SlotWaiter | null;
    giveUp(): void;
}
export declare interface PostgresClient {
    query(sql: string, parameters?: unknown[]): Promise<unknown>;
    release(destroy?: boolean | Error): void;
    on(event: 'error', listener: (error: Error) => void): unknown;
    removeListener(event: 'error', listener: (error: Error) => void): unknown;
}
export declare interface PostgresPool<Client extends PostgresClient = PostgresClient> {
    connect(): Promise<Client>;
}
export declare function prismaPool<Pool extends PostgresPool>(pool: Pool): Pool;
export declare interface PrismaTransactions<Transaction> {
    $transaction<T>(work: (transaction: Transaction) => Promise<T>, options: {
        maxWait: number;
        timeout: number;
    }): Promise<T>;
}
export declare type Query = (sql: string, values?: readonly Value[], timeoutMs?: number) => Promise<readonly Row[]>;
export declare function queryOf(client: OutboxClient): ForeignQuery;
declare class ReadLog {
    #private;
    obstacle: string | null;
    constructor(comparesRows: boolean);
    get isEmpty(): boolean;
    admit(sql: string): boolean;
    end(obstacle: string): void;
    run<Result>(send: () => Promise<Result>): Promise<Result>;
    repeat(): Promise<boolean>;
}
export declare function relation(name: string, column?: string): string;
declare interface Reopening {
    begin(): Promise<void>;
    readonly tables: readonly string[];
    readonly defaultLevel: IsolationLevel | null;
}
export declare function reportEscape(what: string): void;
export declare function reportSend(topic: unknown): void;
declare class Request_2 {
    #private;
    readonly connection: LogicalConnection;
    readonly mark: CallbackMark | null;
    readonly statements: readonly ParsedStatement[] | null;
    readonly values: unknown;
    readonly madeAt: number;
    readonly opensMark: boolean;
    readonly isAmbiguous: boolean;
    origin: Origin | null;
    isRepeatable: boolean;
    isBeforeCall: boolean;
    redo: (() => Promise<unknown>) | null;
    constructor(connection: LogicalConnection, mark: CallbackMark | null, statements: readonly ParsedStatement[] | null, values?: unknown, whole?: Request_2);
    with(statements: readonly ParsedStatement[]): Request_2;
    get footprint(): Footprint;
    equals({ statements, values }: Request_2): boolean;
}
export declare class RerunRequested extends Error {
    readonly message = "rerunHandlers has rolled back this run";
}
declare interface Response_2 {
    readonly results: readonly (readonly Row[])[];
    readonly error: unknown;
}
declare interface Result {
    readonly rows: unknown[];
}
export declare type Results = readonly (readonly Row[])[];
export declare type Row = Readonly<Record<string, unknown>>;
declare interface RunnerSession {
    readonly hasFailed: boolean;
    readonly failsOnOverlap?: boolean;
    readonly autosave: boolean | null;
    changesSettings: boolean;
    throwIfFailed(): void;
    fail(error: unknown): unknown;
    report(kind: Finding['kind'], what: string): void;
}
declare interface RunOptions extends Timeouts {
    readonly takesPoolSlot: boolean;
    onRetry(attempt: number, error: unknown): void;
}
export declare const safeSearchPath = "pg_catalog, pg_temp";
declare type SavepointAction = 'savepoint' | 'release' | 'rollback to';
export declare function schemaOid(name: string): string;
declare interface Scope extends AnyScope {
    readonly attempt: Attempt | null;
    readonly nested?: NestedScope;
    readonly mark?: CallbackMark;
    readonly call?: {
        readonly isRunning: boolean;
    };
    readonly prismaConnection?: () => object | null;
}
declare type Send = (query: unknown, values?: unknown) => Promise<unknown>;
export declare interface SessionHost {
    readonly database: object;
    readonly writes: PendingWrites;
    readonly abortCause: AbortCause;
    readonly autosave: StatementSaver;
    readonly holdsPoolSlot: boolean;
    readonly fault: DedupError | null;
    readonly keepsSnapshot: boolean;
    mayHoldSessionLocks: boolean;
    hasFurtherPath?: boolean;
    readonly callerMark: CallbackMark | null;
    onFailure?(listener: () => void): void;
    isolationLevel(): Promise<IsolationLevel>;
    resume(): Promise<unknown> | undefined;
    hasWritten?(): Promise<boolean>;
    readonly isCallerInCall: boolean;
    before(statements: readonly ParsedStatement[]): Promise<void> | undefined;
    noteStatement(setting: string | null): void;
    beforeSettings(request: Request_2): Promise<() => void>;
    exec(sql: string, values?: readonly Value[]): Promise<readonly Row[]>;
    query(statement: Statement): Promise<readonly Row[]>;
    verify(): Promise<void>;
    abandon(cause: DedupError): void;
}
export declare function sessionOf(client: unknown): ClientUse | undefined;
export declare interface SessionUse {
    readonly session: HandlerSession;
    readonly connection: LogicalConnection;
    readonly sender: LogicalConnection;
}
export declare function setTimeoutAfterIo(delayMs: number, callback: () => void): NodeJS.Timeout;
declare interface Setting {
    readonly name: string | null;
    readonly isLocal: boolean;
    readonly mayOutlast: boolean;
}
export declare interface Setup {
    readonly sql: string;
    readonly privileges: readonly (readonly [kind: string, name: string, privileges: string])[];
}
declare interface SetUpPool {
    readonly expectedSetUp: ExpectedSetUp;
    readonly hasWaitingCallers: boolean;
}
declare interface SlotWaiter {
    readonly successor: Successor | null;
    admit(): void;
}
export declare interface SqlDatabase<Client> {
    readonly name: string;
    readonly isRemote: boolean;
    readonly maySetUpConnections?: boolean;
    readonly lateConnections?: number;
    connect(timeoutMs: number, waitMs: number): Promise<Connection<Client>>;
    script(sql: string, timeoutMs: number, check?: (results: Results) => void): Promise<Results>;
    read?(read: FrequentRead, timeoutMs: number): Promise<readonly Row[]>;
    readonly lastConnection?: Connection<Client> | undefined;
    readonly limiter?: PoolSlots;
    watchPool?<T>(onUse: () => Error | null, work: () => T): T;
}
export declare function sqlState(error: unknown): string | null;
export declare interface Statement {
    readonly sql: string;
    readonly values?: readonly Value[] | undefined;
    readonly isFrequent?: boolean | undefined;
}
declare interface StatementSaver {
    run<Result>(send: () => Promise<Result>, isSaved: boolean): Promise<Result>;
    hasUndone(error: unknown): boolean;
    forget(): void;
}
export declare class StoreSetupError extends DedupError {
    readonly name = "StoreSetupError";
    constructor(message: string, options?: ErrorOptions);
}
export declare class StoreUnavailableError extends DedupError {
    readonly name = "StoreUnavailableError";
    readonly commit: 'not-done' | 'unknown';
    constructor(message: string, { commit, ...options }?: ErrorOptions & {
        commit?: 'not-done' | 'unknown';
    });
}
declare interface Successor {
    statements(): readonly Statement[];
    offer(connection: Connection<unknown>, results: Results): void;
}
declare interface Suspendable {
    readonly session: HandlerSession;
    readonly tables: readonly string[];
    rollBack(last: readonly Statement[]): Promise<readonly Row[]>;
    beginAgain(): Promise<void>;
    fail(fault: DedupError): void;
}
declare class Suspension {
    #private;
    failure: unknown;
    constructor(transaction: Suspendable, isOpen: boolean);
    get runningWrites(): Promise<void> | null;
    admit(name: string): void;
    during<T>(name: string, work: () => Promise<T>): Promise<T>;
    resume(): Promise<unknown> | undefined;
    end(): Promise<unknown> | undefined;
    fail(cause: unknown): void;
}
export declare function textLiteral(text: string, encoding?: string): string;
declare interface TextRequest<Result> {
    readonly sql: string;
    readonly values?: unknown;
    send(statement?: string): Promise<Result>;
    emulate(command: string): Result;
    combine(results: readonly Result[]): Result;
}
declare interface Timeouts {
    readonly timeoutMs: number;
    readonly waitMs: number;
    readonly leaseMs: number;
    readonly onLateLock?: (() => void) | undefined;
}
export declare class Transaction<Client> implements SessionHost {
    #private;
    readonly attempt: number;
    readonly writes: PendingWrites;
    readonly abortCause: AbortCause;
    readonly autosave: Autosave;
    expiry: Promise<never> | null;
    changesSettings: boolean;
    holdsPoolSlot: boolean;
    mayHoldSessionLocks: boolean;
    hasFurtherPath?: boolean;
    reopening: Reopening | null;
    constructor(plan: Plan<Client>);
    run<T>(work: (transaction: this) => Promise<T>): Promise<T>;
    onEnd(listener: (isCommitted: boolean) => Promise<void>): void;
    onFailure(listener: () => void): void;
    begin(opening: Opening | null): Promise<readonly Row[]>;
    before(statements: readonly Statement[]): Promise<void> | undefined;
    get client(): Client;
    get suspension(): Suspension;
    resume(): Promise<unknown> | undefined;
    hasWritten(): Promise<boolean>;
    get isCallerInCall(): boolean;
    get callerMark(): CallbackMark | null;
    get keepsSnapshot(): boolean;
    get activity(): Activity | null;
    endHandler(isShared?: boolean): Promise<void>;
    query(statement: Statement): Promise<readonly Row[]>;
    savepoint<T>(work: () => Promise<T>, willRestart: (error: unknown) => boolean): Promise<T>;
    withCommit({ sql, values, isFrequent }: Statement, explainError: (error: unknown) => unknown): void;
    expectNext(opening: Opening): void;
    outageBehind(error: unknown): DedupError | null;
    get maxTransactionMs(): number | null;
    get database(): SqlDatabase<Client>;
    get fault(): DedupError | null;
    noteStatement(setting: string | null): void;
    beforeSettings(request: Request_2): Promise<() => void>;
    isolationLevel(): Promise<IsolationLevel>;
    exec(sql: string, values?: readonly Value[]): Promise<readonly Row[]>;
    verify(): Promise<void>;
    abandon(cause: DedupError): void;
}
export declare type TransactionPool<Client> = {
    connect(): Promise<Client>;
    end(): Promise<void>;
    options: object;
} & Client;
export declare function transactionPool<Client extends PostgresClient>(client: Client): TransactionPool<Client>;
export declare function transactionPool(client: HandlerClient): CompatiblePool;
export declare interface TransactionRules {
    readonly isolationLevel: IsolationLevel | null;
    readonly maxAttempts: number;
    readonly maxTransactionMs: number | null;
}
export declare class Transactions<Client> {
    #private;
    readonly database: SqlDatabase<Client>;
    handlersTakeTurns: boolean;
    constructor(database: SqlDatabase<Client>, rules: TransactionRules);
    activities(): Activity[];
    withClient<T>(work: (client: Client) => T | Promise<T>): Promise<T>;
    run<T>(timeouts: RunOptions, work: (transaction: Transaction<Client>) => Promise<T>): Promise<T>;
}
export declare interface TypeormDataSource<Manager> {
    createQueryRunner(): {
        readonly manager: Manager;
        connect(): Promise<unknown>;
    };
}
export declare function typeormManager<Manager>(dataSource: TypeormDataSource<Manager>, client: HandlerClient): Manager;
export declare const unqualified: (name: string) => string;
export declare const unquoted: (name: string) => string;
declare type UnusedPoolMember = 'totalCount' | 'idleCount' | 'waitingCount' | 'expiredCount' | 'ending' | 'ended' | 'options';
export declare type Value = string | number | null | ArrayParameter;
export declare const versionsColumns = "version integer PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now()";
export declare function wantsRestart(error: unknown): boolean;
export declare function watchTable(name: string): void;
export declare function withPrisma<Transaction, T>(prisma: PrismaTransactions<Transaction>, client: HandlerClient, work: (transaction: Transaction) => Promise<T>): Promise<T>;
export declare function withTimeout<T>(request: Promise<T>, timeoutMs: number, what: string, errorOf?: (cause: unknown) => unknown): Promise<T>;
export declare interface Writer<Item = unknown> {
    statementFor(items: readonly Item[], isLast: boolean): ExplainedStatement;
}
export { }
