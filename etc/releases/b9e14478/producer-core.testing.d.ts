import { Runtime } from './kafka-protocol.common.js';
import { TimerHandle } from './kafka-protocol.common.js';
import type { Transport } from './kafka-protocol.transport.js';
export declare type ConformanceApi = 'produce' | 'metadata' | 'initProducerId' | 'fetch' | 'findCoordinator' | 'addPartitionsToTxn' | 'addOffsetsToTxn' | 'txnOffsetCommit' | 'endTxn';
export declare type ConformanceCapability = 'lose-requests' | 'lose-replies' | 'hold-replies' | 'reset-connections' | 'stall-connections' | 'answer-errors' | 'count-traffic' | 'kill-brokers' | 'several-brokers' | 'move-leaders' | 'forget-producers' | 'abort-old-transactions' | 'error-kinds';
export declare interface ConformanceCase {
    readonly name: string;
    readonly rules: readonly string[];
    readonly needs: readonly ConformanceCapability[];
    run(environment: ConformanceEnvironment): Promise<void>;
}
export declare const conformanceCases: readonly ConformanceCase[];
export declare interface ConformanceEnvironment {
    readonly capabilities: ReadonlySet<ConformanceCapability>;
    readonly runtime: Runtime;
    readonly slackMs: number;
    createTransport(): Transport;
    createUnreachableTransport(): Transport;
    createTopic(options: ConformanceTopicOptions): Promise<string>;
    readPartition(topic: string, partition: number): Promise<readonly StoredRecord[]>;
    readonly faults: ConformanceFaults;
    killBroker(brokerId: number): Promise<void>;
    killFollower?(topic: string, partition: number): Promise<number>;
    restartBroker(brokerId: number): Promise<void>;
    moveLeader(topic: string, partition: number): Promise<void>;
    forgetProducers(topic: string, partition: number): Promise<void>;
}
export declare interface ConformanceFaults {
    loseRequests(match: RequestMatch): void;
    loseReplies(match: RequestMatch): void;
    holdReplies(match: RequestMatch): HeldReplies;
    resetOnRequest(match: RequestMatch): void;
    resetOnReply(match: RequestMatch): void;
    stallConnections?(): StalledConnections;
    answer(match: RequestMatch, response: ForgedAnswer): void;
    requestsSeen(api: ConformanceApi): number;
    connectionsOpened(): number;
    clear(): void;
}
export declare interface ConformanceTopicOptions {
    readonly partitions: number;
    readonly replicationFactor?: 1 | 3;
    readonly maxMessageBytes?: number;
    readonly minInsyncReplicas?: number;
}
export declare function createSimulatedRuntime(options: SimulatedRuntimeOptions): SimulatedRuntime;
export declare interface ForgedAnswer {
    readonly errorCode: number;
    readonly carriedOut: boolean;
    readonly logStartOffset?: bigint;
}
export declare interface HeldReplies {
    readonly count: number;
    release(): void;
}
export declare interface RequestMatch {
    readonly api: ConformanceApi;
    readonly times: number;
}
export declare interface RunOptions {
    readonly untilMs?: number | undefined;
    readonly until?: (() => boolean) | undefined;
    readonly maxSteps?: number | undefined;
}
export declare function selectConformanceCases(capabilities: Iterable<ConformanceCapability>): SelectedConformanceCases;
export declare interface SelectedConformanceCases {
    readonly applicable: readonly ConformanceCase[];
    readonly notApplicable: readonly {
        readonly name: string;
        readonly lacks: readonly ConformanceCapability[];
    }[];
}
export declare class SimulatedRuntime implements Runtime {
    #private;
    readonly seed: number;
    readonly monotonicMs: () => number;
    readonly wallClockMs: () => number;
    readonly schedule: (delayMs: number, callback: () => void) => TimerHandle;
    readonly cancel: (timer: TimerHandle) => void;
    readonly endOfTurn: (callback: () => void) => void;
    readonly random: () => number;
    constructor({ seed, wallClockStartMs, ties, realTurnEverySteps, }: SimulatedRuntimeOptions);
    get steps(): number;
    get pendingTasks(): number;
    describePending(count?: number): string[];
    fork(name: string): Runtime;
    stall(durationMs: number): void;
    moveWallClock(byMs: number): void;
    run({ untilMs, until, maxSteps }?: RunOptions): Promise<void>;
    advance(durationMs: number): Promise<void>;
    settle(): Promise<void>;
    runUntilSettled<T>(promise: Promise<T>, options?: Pick<RunOptions, 'untilMs' | 'maxSteps'>): Promise<T>;
}
export declare interface SimulatedRuntimeOptions {
    readonly seed: number;
    readonly wallClockStartMs?: number | undefined;
    readonly ties?: 'random' | 'fifo' | undefined;
    readonly realTurnEverySteps?: number | undefined;
}
export declare class SimulationError extends Error {
    readonly name = "SimulationError";
}
export declare interface StalledConnections {
    readonly count: number;
    release(): void;
}
export declare interface StoredRecord {
    readonly offset: bigint;
    readonly key: Uint8Array | null;
    readonly value: Uint8Array | null;
}
export { }
