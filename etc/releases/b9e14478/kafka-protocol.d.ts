export declare const addOffsetsToTxn: Api<{
    transactionalId: Field<string>;
    producerId: Field<bigint>;
    producerEpoch: Field<number>;
    groupId: Field<string>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
}>;
export declare const addPartitionsToTxn: Api<{
    transactions: Field<readonly ValueOf<    {
    readonly transactionalId: Field<string>;
    readonly producerId: Field<bigint>;
    readonly producerEpoch: Field<number>;
    readonly verifyOnly: Field<boolean>;
    readonly topics: Field<readonly ValueOf<    {
    name: Field<string>;
    partitions: Field<readonly number[]>;
    }>[]>;
    }>[]>;
    v3AndBelowTransactionalId: Field<string>;
    v3AndBelowProducerId: Field<bigint>;
    v3AndBelowProducerEpoch: Field<number>;
    v3AndBelowTopics: Field<readonly ValueOf<    {
    name: Field<string>;
    partitions: Field<readonly number[]>;
    }>[]>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    resultsByTransaction: Field<readonly ValueOf<    {
    readonly transactionalId: Field<string>;
    readonly topicResults: Field<readonly ValueOf<    {
    name: Field<string>;
    resultsByPartition: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly partitionErrorCode: Field<number>;
    }>[]>;
    }>[]>;
    }>[]>;
    resultsByTopicV3AndBelow: Field<readonly ValueOf<    {
    name: Field<string>;
    resultsByPartition: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly partitionErrorCode: Field<number>;
    }>[]>;
    }>[]>;
}>;
export declare const alterConfigs: Api<{
    resources: Field<readonly ValueOf<    {
    readonly resourceType: Field<number>;
    readonly resourceName: Field<string>;
    readonly configs: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly value: Field<string | null>;
    }>[]>;
    }>[]>;
    validateOnly: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    responses: Field<readonly ValueOf<    {
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    readonly resourceType: Field<number>;
    readonly resourceName: Field<string>;
    }>[]>;
}>;
export declare const alterPartitionReassignments: Api<{
    timeoutMs: Field<number>;
    allowReplicationFactorChange: Field<boolean>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly replicas: Field<readonly number[] | null>;
    }>[]>;
    }>[]>;
}, {
    throttleTimeMs: Field<number>;
    allowReplicationFactorChange: Field<boolean>;
    errorCode: Field<number>;
    errorMessage: Field<string | null>;
    responses: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    }>[]>;
    }>[]>;
}>;
export declare class Api<Q extends Fields = Fields, R extends Fields = Fields> {
    #private;
    readonly name: string;
    readonly key: number;
    readonly versions: VersionRange;
    readonly flexible: Versions | 'none';
    readonly request: Q;
    readonly response: R;
    constructor(name: string, key: number, versions: Versions, flexible: Versions | 'none', tables: {
        readonly request: Q;
        readonly response: R;
    });
    has(version: number): boolean;
    commonVersion(...ranges: readonly VersionRange[]): number | null;
    isFlexible(version: number): boolean;
    encodeRequest(version: number, header: {
        readonly correlationId: number;
        readonly clientId: string | null;
    }, body: Given<ValueOf<Q>>): Uint8Array[];
    decodeRequest(version: number, frame: Buffer): {
        readonly header: RequestHeader;
        readonly body: ValueOf<Q>;
    };
    encodeResponse(version: number, correlationId: number, body: Given<ValueOf<R>>): Uint8Array[];
    decodeResponse(version: number, frame: Buffer): {
        readonly header: ValueOf<typeof responseHeader>;
        readonly body: ValueOf<R>;
    };
}
export declare const apiVersions: Api<{
    clientSoftwareName: Field<string>;
    clientSoftwareVersion: Field<string>;
}, {
    errorCode: Field<number>;
    apiKeys: Field<readonly ValueOf<    {
    readonly apiKey: Field<number>;
    readonly minVersion: Field<number>;
    readonly maxVersion: Field<number>;
    }>[]>;
    throttleTimeMs: Field<number>;
    supportedFeatures: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly minVersion: Field<number>;
    readonly maxVersion: Field<number>;
    }>[]>;
    finalizedFeaturesEpoch: Field<bigint>;
    finalizedFeatures: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly maxVersionLevel: Field<number>;
    readonly minVersionLevel: Field<number>;
    }>[]>;
    zkMigrationReady: Field<boolean>;
}>;
export declare const consumerAssignment: EmbeddedMessage<{
    assignedPartitions: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
    userData: Field<Uint8Array<ArrayBufferLike> | null>;
}>;
export declare const consumerGroupCurrentMemberAssignmentKey: EmbeddedMessage<{
    groupId: Field<string>;
    memberId: Field<string>;
}>;
export declare const consumerGroupCurrentMemberAssignmentValue: EmbeddedMessage<{
    memberEpoch: Field<number>;
    previousMemberEpoch: Field<number>;
    state: Field<number>;
    assignedPartitions: Field<readonly ValueOf<    {
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
    partitionsPendingRevocation: Field<readonly ValueOf<    {
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
}>;
export declare const consumerGroupDescribe: Api<{
    groupIds: Field<readonly string[]>;
    includeAuthorizedOperations: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    groups: Field<readonly ValueOf<    {
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    readonly groupId: Field<string>;
    readonly groupState: Field<string>;
    readonly groupEpoch: Field<number>;
    readonly assignmentEpoch: Field<number>;
    readonly assignorName: Field<string>;
    readonly members: Field<readonly ValueOf<    {
    readonly memberId: Field<string>;
    readonly instanceId: Field<string | null>;
    readonly rackId: Field<string | null>;
    readonly memberEpoch: Field<number>;
    readonly clientId: Field<string>;
    readonly clientHost: Field<string>;
    readonly subscribedTopicNames: Field<readonly string[]>;
    readonly subscribedTopicRegex: Field<string | null>;
    readonly assignment: Field<ValueOf<    {
    topicPartitions: Field<readonly ValueOf<    {
    readonly topicId: Field<string>;
    readonly topicName: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
    }>>;
    readonly targetAssignment: Field<ValueOf<    {
    topicPartitions: Field<readonly ValueOf<    {
    readonly topicId: Field<string>;
    readonly topicName: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
    }>>;
    readonly memberType: Field<number>;
    }>[]>;
    readonly authorizedOperations: Field<number>;
    }>[]>;
}>;
export declare const consumerGroupHeartbeat: Api<{
    groupId: Field<string>;
    memberId: Field<string>;
    memberEpoch: Field<number>;
    instanceId: Field<string | null>;
    rackId: Field<string | null>;
    rebalanceTimeoutMs: Field<number>;
    subscribedTopicNames: Field<readonly string[] | null>;
    subscribedTopicRegex: Field<string | null>;
    serverAssignor: Field<string | null>;
    topicPartitions: Field<readonly ValueOf<    {
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[] | null>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    errorMessage: Field<string | null>;
    memberId: Field<string | null>;
    memberEpoch: Field<number>;
    heartbeatIntervalMs: Field<number>;
    assignment: Field<ValueOf<    {
    readonly topicPartitions: Field<readonly ValueOf<    {
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
    }> | null>;
}>;
export declare const consumerGroupMemberMetadataKey: EmbeddedMessage<{
    groupId: Field<string>;
    memberId: Field<string>;
}>;
export declare const consumerGroupMemberMetadataValue: EmbeddedMessage<{
    instanceId: Field<string | null>;
    rackId: Field<string | null>;
    clientId: Field<string>;
    clientHost: Field<string>;
    subscribedTopicNames: Field<readonly string[]>;
    subscribedTopicRegex: Field<string | null>;
    rebalanceTimeoutMs: Field<number>;
    serverAssignor: Field<string | null>;
    classicMemberMetadata: Field<ValueOf<    {
    readonly sessionTimeoutMs: Field<number>;
    readonly supportedProtocols: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly metadata: Field<Uint8Array<ArrayBufferLike>>;
    }>[]>;
    }> | null>;
}>;
export declare const consumerGroupMetadataKey: EmbeddedMessage<{
    groupId: Field<string>;
}>;
export declare const consumerGroupMetadataValue: EmbeddedMessage<{
    epoch: Field<number>;
    metadataHash: Field<bigint>;
}>;
export declare const consumerGroupRegularExpressionKey: EmbeddedMessage<{
    groupId: Field<string>;
    regularExpression: Field<string>;
}>;
export declare const consumerGroupRegularExpressionValue: EmbeddedMessage<{
    topics: Field<readonly string[]>;
    version: Field<bigint>;
    timestamp: Field<bigint>;
}>;
export declare const consumerGroupTargetAssignmentMemberKey: EmbeddedMessage<{
    groupId: Field<string>;
    memberId: Field<string>;
}>;
export declare const consumerGroupTargetAssignmentMemberValue: EmbeddedMessage<{
    topicPartitions: Field<readonly ValueOf<    {
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
}>;
export declare const consumerGroupTargetAssignmentMetadataKey: EmbeddedMessage<{
    groupId: Field<string>;
}>;
export declare const consumerGroupTargetAssignmentMetadataValue: EmbeddedMessage<{
    assignmentEpoch: Field<number>;
}>;
export declare const consumerSubscription: EmbeddedMessage<{
    topics: Field<readonly string[]>;
    userData: Field<Uint8Array<ArrayBufferLike> | null>;
    ownedPartitions: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
    generationId: Field<number>;
    rackId: Field<string | null>;
}>;
export declare const createPartitions: Api<{
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly count: Field<number>;
    readonly assignments: Field<readonly ValueOf<    {
    readonly brokerIds: Field<readonly number[]>;
    }>[] | null>;
    }>[]>;
    timeoutMs: Field<number>;
    validateOnly: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    results: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    }>[]>;
}>;
export declare const createTopics: Api<{
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly numPartitions: Field<number>;
    readonly replicationFactor: Field<number>;
    readonly assignments: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly brokerIds: Field<readonly number[]>;
    }>[]>;
    readonly configs: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly value: Field<string | null>;
    }>[]>;
    }>[]>;
    timeoutMs: Field<number>;
    validateOnly: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly topicId: Field<string>;
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    readonly topicConfigErrorCode: Field<number>;
    readonly numPartitions: Field<number>;
    readonly replicationFactor: Field<number>;
    readonly configs: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly value: Field<string | null>;
    readonly readOnly: Field<boolean>;
    readonly configSource: Field<number>;
    readonly isSensitive: Field<boolean>;
    }>[] | null>;
    }>[]>;
}>;
export declare const deleteGroups: Api<{
    groupsNames: Field<readonly string[]>;
}, {
    throttleTimeMs: Field<number>;
    results: Field<readonly ValueOf<    {
    readonly groupId: Field<string>;
    readonly errorCode: Field<number>;
    }>[]>;
}>;
export declare const deleteRecords: Api<{
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly offset: Field<bigint>;
    }>[]>;
    }>[]>;
    timeoutMs: Field<number>;
}, {
    throttleTimeMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly lowWatermark: Field<bigint>;
    readonly errorCode: Field<number>;
    }>[]>;
    }>[]>;
}>;
export declare const deleteTopics: Api<{
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string | null>;
    readonly topicId: Field<string>;
    }>[]>;
    topicNames: Field<readonly string[]>;
    timeoutMs: Field<number>;
}, {
    throttleTimeMs: Field<number>;
    responses: Field<readonly ValueOf<    {
    readonly name: Field<string | null>;
    readonly topicId: Field<string>;
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    }>[]>;
}>;
export declare const describeConfigs: Api<{
    resources: Field<readonly ValueOf<    {
    readonly resourceType: Field<number>;
    readonly resourceName: Field<string>;
    readonly configurationKeys: Field<readonly string[] | null>;
    }>[]>;
    includeSynonyms: Field<boolean>;
    includeDocumentation: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    results: Field<readonly ValueOf<    {
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    readonly resourceType: Field<number>;
    readonly resourceName: Field<string>;
    readonly configs: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly value: Field<string | null>;
    readonly readOnly: Field<boolean>;
    readonly configSource: Field<number>;
    readonly isSensitive: Field<boolean>;
    readonly synonyms: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly value: Field<string | null>;
    readonly source: Field<number>;
    }>[]>;
    readonly configType: Field<number>;
    readonly documentation: Field<string | null>;
    }>[]>;
    }>[]>;
}>;
export declare const describeGroups: Api<{
    groups: Field<readonly string[]>;
    includeAuthorizedOperations: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    groups: Field<readonly ValueOf<    {
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    readonly groupId: Field<string>;
    readonly groupState: Field<string>;
    readonly protocolType: Field<string>;
    readonly protocolData: Field<string>;
    readonly members: Field<readonly ValueOf<    {
    readonly memberId: Field<string>;
    readonly groupInstanceId: Field<string | null>;
    readonly clientId: Field<string>;
    readonly clientHost: Field<string>;
    readonly memberMetadata: Field<Uint8Array<ArrayBufferLike>>;
    readonly memberAssignment: Field<Uint8Array<ArrayBufferLike>>;
    }>[]>;
    readonly authorizedOperations: Field<number>;
    }>[]>;
}>;
export declare const describeProducers: Api<{
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitionIndexes: Field<readonly number[]>;
    }>[]>;
}, {
    throttleTimeMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    readonly activeProducers: Field<readonly ValueOf<    {
    readonly producerId: Field<bigint>;
    readonly producerEpoch: Field<number>;
    readonly lastSequence: Field<number>;
    readonly lastTimestamp: Field<bigint>;
    readonly coordinatorEpoch: Field<number>;
    readonly currentTxnStartOffset: Field<bigint>;
    }>[]>;
    }>[]>;
    }>[]>;
}>;
export declare const describeTransactions: Api<{
    transactionalIds: Field<readonly string[]>;
}, {
    throttleTimeMs: Field<number>;
    transactionStates: Field<readonly ValueOf<    {
    readonly errorCode: Field<number>;
    readonly transactionalId: Field<string>;
    readonly transactionState: Field<string>;
    readonly transactionTimeoutMs: Field<number>;
    readonly transactionStartTimeMs: Field<bigint>;
    readonly producerId: Field<bigint>;
    readonly producerEpoch: Field<number>;
    readonly topics: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
    }>[]>;
}>;
export declare const electLeaders: Api<{
    electionType: Field<number>;
    topicPartitions: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[] | null>;
    timeoutMs: Field<number>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    replicaElectionResults: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly partitionResult: Field<readonly ValueOf<    {
    readonly partitionId: Field<number>;
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    }>[]>;
    }>[]>;
}>;
export declare class EmbeddedMessage<F extends Fields = Fields> {
    #private;
    readonly name: string;
    readonly versions: VersionRange;
    readonly fields: F;
    readonly flexible: Versions | undefined;
    constructor(name: string, versions: Versions, fields: F, flexible?: Versions);
    encode(version: number, value: Given<ValueOf<F>>): Buffer;
    decode(bytes: Uint8Array): ValueOf<F>;
}
export declare const endTxn: Api<{
    transactionalId: Field<string>;
    producerId: Field<bigint>;
    producerEpoch: Field<number>;
    committed: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    producerId: Field<bigint>;
    producerEpoch: Field<number>;
}>;
declare const fetch_2: Api<{
    clusterId: Field<string | null>;
    replicaId: Field<number>;
    replicaState: Field<ValueOf<    {
    readonly replicaId: Field<number>;
    readonly replicaEpoch: Field<bigint>;
    }>>;
    maxWaitMs: Field<number>;
    minBytes: Field<number>;
    maxBytes: Field<number>;
    isolationLevel: Field<number>;
    sessionId: Field<number>;
    sessionEpoch: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partition: Field<number>;
    readonly currentLeaderEpoch: Field<number>;
    readonly fetchOffset: Field<bigint>;
    readonly lastFetchedEpoch: Field<number>;
    readonly logStartOffset: Field<bigint>;
    readonly partitionMaxBytes: Field<number>;
    readonly replicaDirectoryId: Field<string>;
    readonly highWatermark: Field<bigint>;
    }>[]>;
    }>[]>;
    forgottenTopicsData: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly number[]>;
    }>[]>;
    rackId: Field<string>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    sessionId: Field<number>;
    responses: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly errorCode: Field<number>;
    readonly highWatermark: Field<bigint>;
    readonly lastStableOffset: Field<bigint>;
    readonly logStartOffset: Field<bigint>;
    readonly divergingEpoch: Field<ValueOf<    {
    readonly epoch: Field<number>;
    readonly endOffset: Field<bigint>;
    }>>;
    readonly currentLeader: Field<ValueOf<    {
    readonly leaderId: Field<number>;
    readonly leaderEpoch: Field<number>;
    }>>;
    readonly snapshotId: Field<ValueOf<    {
    readonly endOffset: Field<bigint>;
    readonly epoch: Field<number>;
    }>>;
    readonly abortedTransactions: Field<readonly ValueOf<    {
    readonly producerId: Field<bigint>;
    readonly firstOffset: Field<bigint>;
    }>[] | null>;
    readonly preferredReadReplica: Field<number>;
    readonly records: Field<readonly Uint8Array<ArrayBufferLike>[] | null>;
    }>[]>;
    }>[]>;
    nodeEndpoints: Field<readonly ValueOf<    {
    readonly nodeId: Field<number>;
    readonly host: Field<string>;
    readonly port: Field<number>;
    readonly rack: Field<string | null>;
    }>[]>;
}>;
export { fetch_2 as fetch }
export declare interface Field<T = unknown> extends FieldOptions<T> {
    readonly versions: Versions;
    readonly type: PrimitiveName | Fields;
    readonly isList: boolean;
    readonly value?: T;
}
export declare interface FieldOptions<T> {
    readonly nullable?: Versions;
    readonly default?: T | null;
    readonly tag?: number;
    readonly compact?: false;
}
export declare interface Fields {
    readonly [name: string]: Field;
}
export declare const findCoordinator: Api<{
    key: Field<string>;
    keyType: Field<number>;
    coordinatorKeys: Field<readonly string[]>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    errorMessage: Field<string | null>;
    nodeId: Field<number>;
    host: Field<string>;
    port: Field<number>;
    coordinators: Field<readonly ValueOf<    {
    readonly key: Field<string>;
    readonly nodeId: Field<number>;
    readonly host: Field<string>;
    readonly port: Field<number>;
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    }>[]>;
}>;
export declare class FrameSplitter {
    #private;
    constructor(frameBytesMax: number | ((bytes: number) => void), allocate?: (bytes: number) => Buffer);
    get bufferedBytes(): number;
    get isWithinFrame(): boolean;
    get space(): Buffer;
    push(chunk: Buffer): void;
    next(): Buffer | null;
}
export declare type Given<T> = T extends Uint8Array ? T : T extends readonly (infer E)[] ? readonly Given<E>[] : T extends object ? {
    readonly [K in keyof T]?: Given<T[K]> | undefined;
} : T;
export declare const groupMetadataKey: EmbeddedMessage<{
    group: Field<string>;
}>;
export declare const groupMetadataValue: EmbeddedMessage<{
    protocolType: Field<string>;
    generation: Field<number>;
    protocol: Field<string | null>;
    leader: Field<string | null>;
    currentStateTimestamp: Field<bigint>;
    members: Field<readonly ValueOf<    {
    readonly memberId: Field<string>;
    readonly groupInstanceId: Field<string | null>;
    readonly clientId: Field<string>;
    readonly clientHost: Field<string>;
    readonly rebalanceTimeout: Field<number>;
    readonly sessionTimeout: Field<number>;
    readonly subscription: Field<Uint8Array<ArrayBufferLike>>;
    readonly assignment: Field<Uint8Array<ArrayBufferLike>>;
    }>[]>;
}>;
export declare const heartbeat: Api<{
    groupId: Field<string>;
    generationId: Field<number>;
    memberId: Field<string>;
    groupInstanceId: Field<string | null>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
}>;
export declare const incrementalAlterConfigs: Api<{
    resources: Field<readonly ValueOf<    {
    readonly resourceType: Field<number>;
    readonly resourceName: Field<string>;
    readonly configs: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly configOperation: Field<number>;
    readonly value: Field<string | null>;
    }>[]>;
    }>[]>;
    validateOnly: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    responses: Field<readonly ValueOf<    {
    readonly errorCode: Field<number>;
    readonly errorMessage: Field<string | null>;
    readonly resourceType: Field<number>;
    readonly resourceName: Field<string>;
    }>[]>;
}>;
export declare const initProducerId: Api<{
    transactionalId: Field<string | null>;
    transactionTimeoutMs: Field<number>;
    producerId: Field<bigint>;
    producerEpoch: Field<number>;
    enable2Pc: Field<boolean>;
    keepPreparedTxn: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    producerId: Field<bigint>;
    producerEpoch: Field<number>;
    ongoingTxnProducerId: Field<bigint>;
    ongoingTxnProducerEpoch: Field<number>;
}>;
export declare const joinGroup: Api<{
    groupId: Field<string>;
    sessionTimeoutMs: Field<number>;
    rebalanceTimeoutMs: Field<number>;
    memberId: Field<string>;
    groupInstanceId: Field<string | null>;
    protocolType: Field<string>;
    protocols: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly metadata: Field<Uint8Array<ArrayBufferLike>>;
    }>[]>;
    reason: Field<string | null>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    generationId: Field<number>;
    protocolType: Field<string | null>;
    protocolName: Field<string | null>;
    leader: Field<string>;
    skipAssignment: Field<boolean>;
    memberId: Field<string>;
    members: Field<readonly ValueOf<    {
    readonly memberId: Field<string>;
    readonly groupInstanceId: Field<string | null>;
    readonly metadata: Field<Uint8Array<ArrayBufferLike>>;
    }>[]>;
}>;
export declare const leaveGroup: Api<{
    groupId: Field<string>;
    memberId: Field<string>;
    members: Field<readonly ValueOf<    {
    readonly memberId: Field<string>;
    readonly groupInstanceId: Field<string | null>;
    readonly reason: Field<string | null>;
    }>[]>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    members: Field<readonly ValueOf<    {
    readonly memberId: Field<string>;
    readonly groupInstanceId: Field<string | null>;
    readonly errorCode: Field<number>;
    }>[]>;
}>;
export declare const listGroups: Api<{
    statesFilter: Field<readonly string[]>;
    typesFilter: Field<readonly string[]>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    groups: Field<readonly ValueOf<    {
    readonly groupId: Field<string>;
    readonly protocolType: Field<string>;
    readonly groupState: Field<string>;
    readonly groupType: Field<string>;
    }>[]>;
}>;
export declare const listOffsets: Api<{
    replicaId: Field<number>;
    isolationLevel: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly currentLeaderEpoch: Field<number>;
    readonly timestamp: Field<bigint>;
    }>[]>;
    }>[]>;
    timeoutMs: Field<number>;
}, {
    throttleTimeMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly errorCode: Field<number>;
    readonly timestamp: Field<bigint>;
    readonly offset: Field<bigint>;
    readonly leaderEpoch: Field<number>;
    }>[]>;
    }>[]>;
}>;
export declare const listPartitionReassignments: Api<{
    timeoutMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitionIndexes: Field<readonly number[]>;
    }>[] | null>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    errorMessage: Field<string | null>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly replicas: Field<readonly number[]>;
    readonly addingReplicas: Field<readonly number[]>;
    readonly removingReplicas: Field<readonly number[]>;
    }>[]>;
    }>[]>;
}>;
export declare const listTransactions: Api<{
    stateFilters: Field<readonly string[]>;
    producerIdFilters: Field<readonly bigint[]>;
    durationFilter: Field<bigint>;
    transactionalIdPattern: Field<string | null>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    unknownStateFilters: Field<readonly string[]>;
    transactionStates: Field<readonly ValueOf<    {
    readonly transactionalId: Field<string>;
    readonly producerId: Field<bigint>;
    readonly transactionState: Field<string>;
    }>[]>;
}>;
export declare class MalformedMessageError extends Error {
    readonly name = "MalformedMessageError";
}
export declare const metadata: Api<{
    topics: Field<readonly ValueOf<    {
    readonly topicId: Field<string>;
    readonly name: Field<string | null>;
    }>[] | null>;
    allowAutoTopicCreation: Field<boolean>;
    includeClusterAuthorizedOperations: Field<boolean>;
    includeTopicAuthorizedOperations: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    brokers: Field<readonly ValueOf<    {
    readonly nodeId: Field<number>;
    readonly host: Field<string>;
    readonly port: Field<number>;
    readonly rack: Field<string | null>;
    }>[]>;
    clusterId: Field<string | null>;
    controllerId: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly errorCode: Field<number>;
    readonly name: Field<string | null>;
    readonly topicId: Field<string>;
    readonly isInternal: Field<boolean>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly errorCode: Field<number>;
    readonly partitionIndex: Field<number>;
    readonly leaderId: Field<number>;
    readonly leaderEpoch: Field<number>;
    readonly replicaNodes: Field<readonly number[]>;
    readonly isrNodes: Field<readonly number[]>;
    readonly offlineReplicas: Field<readonly number[]>;
    }>[]>;
    readonly topicAuthorizedOperations: Field<number>;
    }>[]>;
    clusterAuthorizedOperations: Field<number>;
    errorCode: Field<number>;
}>;
export declare const offsetCommit: Api<{
    groupId: Field<string>;
    generationIdOrMemberEpoch: Field<number>;
    memberId: Field<string>;
    groupInstanceId: Field<string | null>;
    retentionTimeMs: Field<bigint>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly committedOffset: Field<bigint>;
    readonly committedLeaderEpoch: Field<number>;
    readonly committedMetadata: Field<string | null>;
    }>[]>;
    }>[]>;
}, {
    throttleTimeMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly errorCode: Field<number>;
    }>[]>;
    }>[]>;
}>;
export declare const offsetCommitKey: EmbeddedMessage<{
    group: Field<string>;
    topic: Field<string>;
    partition: Field<number>;
}>;
export declare const offsetCommitValue: EmbeddedMessage<{
    offset: Field<bigint>;
    leaderEpoch: Field<number>;
    metadata: Field<string>;
    commitTimestamp: Field<bigint>;
    expireTimestamp: Field<bigint>;
    topicId: Field<string>;
}>;
export declare const offsetDelete: Api<{
    groupId: Field<string>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    }>[]>;
    }>[]>;
}, {
    errorCode: Field<number>;
    throttleTimeMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly errorCode: Field<number>;
    }>[]>;
    }>[]>;
}>;
export declare const offsetFetch: Api<{
    groupId: Field<string>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitionIndexes: Field<readonly number[]>;
    }>[] | null>;
    groups: Field<readonly ValueOf<    {
    readonly groupId: Field<string>;
    readonly memberId: Field<string | null>;
    readonly memberEpoch: Field<number>;
    readonly topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly topicId: Field<string>;
    readonly partitionIndexes: Field<readonly number[]>;
    }>[] | null>;
    }>[]>;
    requireStable: Field<boolean>;
}, {
    throttleTimeMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly committedOffset: Field<bigint>;
    readonly committedLeaderEpoch: Field<number>;
    readonly metadata: Field<string | null>;
    readonly errorCode: Field<number>;
    }>[]>;
    }>[]>;
    errorCode: Field<number>;
    groups: Field<readonly ValueOf<    {
    readonly groupId: Field<string>;
    readonly topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly topicId: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly committedOffset: Field<bigint>;
    readonly committedLeaderEpoch: Field<number>;
    readonly metadata: Field<string | null>;
    readonly errorCode: Field<number>;
    }>[]>;
    }>[]>;
    readonly errorCode: Field<number>;
    }>[]>;
}>;
export declare const offsetForLeaderEpoch: Api<{
    replicaId: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partition: Field<number>;
    readonly currentLeaderEpoch: Field<number>;
    readonly leaderEpoch: Field<number>;
    }>[]>;
    }>[]>;
}, {
    throttleTimeMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly errorCode: Field<number>;
    readonly partition: Field<number>;
    readonly leaderEpoch: Field<number>;
    readonly endOffset: Field<bigint>;
    }>[]>;
    }>[]>;
}>;
export declare function peekRequest(frame: Buffer): {
    readonly apiKey: number;
    readonly version: number;
    readonly correlationId: number;
} | null;
export declare type PrimitiveName = keyof PrimitiveTypes;
export declare interface PrimitiveTypes {
    bool: boolean;
    int8: number;
    int16: number;
    int32: number;
    int64: bigint;
    string: string;
    uuid: string;
    bytes: Uint8Array;
    records: readonly Uint8Array[];
}
export declare const produce: Api<{
    transactionalId: Field<string | null>;
    acks: Field<number>;
    timeoutMs: Field<number>;
    topicData: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly topicId: Field<string>;
    readonly partitionData: Field<readonly ValueOf<    {
    readonly index: Field<number>;
    readonly records: Field<readonly Uint8Array<ArrayBufferLike>[] | null>;
    }>[]>;
    }>[]>;
}, {
    responses: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly topicId: Field<string>;
    readonly partitionResponses: Field<readonly ValueOf<    {
    readonly index: Field<number>;
    readonly errorCode: Field<number>;
    readonly baseOffset: Field<bigint>;
    readonly logAppendTimeMs: Field<bigint>;
    readonly logStartOffset: Field<bigint>;
    readonly recordErrors: Field<readonly ValueOf<    {
    readonly batchIndex: Field<number>;
    readonly batchIndexErrorMessage: Field<string | null>;
    }>[]>;
    readonly errorMessage: Field<string | null>;
    readonly currentLeader: Field<ValueOf<    {
    readonly leaderId: Field<number>;
    readonly leaderEpoch: Field<number>;
    }>>;
    }>[]>;
    }>[]>;
    throttleTimeMs: Field<number>;
    nodeEndpoints: Field<readonly ValueOf<    {
    readonly nodeId: Field<number>;
    readonly host: Field<string>;
    readonly port: Field<number>;
    readonly rack: Field<string | null>;
    }>[]>;
}>;
export declare const protocolErrorCodes: {
    readonly UNKNOWN_SERVER_ERROR: -1;
    readonly NONE: 0;
    readonly OFFSET_OUT_OF_RANGE: 1;
    readonly CORRUPT_MESSAGE: 2;
    readonly UNKNOWN_TOPIC_OR_PARTITION: 3;
    readonly LEADER_NOT_AVAILABLE: 5;
    readonly NOT_LEADER_OR_FOLLOWER: 6;
    readonly REQUEST_TIMED_OUT: 7;
    readonly BROKER_NOT_AVAILABLE: 8;
    readonly REPLICA_NOT_AVAILABLE: 9;
    readonly MESSAGE_TOO_LARGE: 10;
    readonly OFFSET_METADATA_TOO_LARGE: 12;
    readonly NETWORK_EXCEPTION: 13;
    readonly COORDINATOR_LOAD_IN_PROGRESS: 14;
    readonly COORDINATOR_NOT_AVAILABLE: 15;
    readonly NOT_COORDINATOR: 16;
    readonly INVALID_TOPIC_EXCEPTION: 17;
    readonly RECORD_LIST_TOO_LARGE: 18;
    readonly NOT_ENOUGH_REPLICAS: 19;
    readonly NOT_ENOUGH_REPLICAS_AFTER_APPEND: 20;
    readonly INVALID_REQUIRED_ACKS: 21;
    readonly ILLEGAL_GENERATION: 22;
    readonly INCONSISTENT_GROUP_PROTOCOL: 23;
    readonly INVALID_GROUP_ID: 24;
    readonly UNKNOWN_MEMBER_ID: 25;
    readonly INVALID_SESSION_TIMEOUT: 26;
    readonly REBALANCE_IN_PROGRESS: 27;
    readonly TOPIC_AUTHORIZATION_FAILED: 29;
    readonly GROUP_AUTHORIZATION_FAILED: 30;
    readonly CLUSTER_AUTHORIZATION_FAILED: 31;
    readonly INVALID_TIMESTAMP: 32;
    readonly UNSUPPORTED_SASL_MECHANISM: 33;
    readonly ILLEGAL_SASL_STATE: 34;
    readonly UNSUPPORTED_VERSION: 35;
    readonly TOPIC_ALREADY_EXISTS: 36;
    readonly INVALID_PARTITIONS: 37;
    readonly INVALID_REPLICATION_FACTOR: 38;
    readonly INVALID_REPLICA_ASSIGNMENT: 39;
    readonly INVALID_CONFIG: 40;
    readonly NOT_CONTROLLER: 41;
    readonly INVALID_REQUEST: 42;
    readonly UNSUPPORTED_FOR_MESSAGE_FORMAT: 43;
    readonly POLICY_VIOLATION: 44;
    readonly OUT_OF_ORDER_SEQUENCE_NUMBER: 45;
    readonly DUPLICATE_SEQUENCE_NUMBER: 46;
    readonly INVALID_PRODUCER_EPOCH: 47;
    readonly INVALID_TXN_STATE: 48;
    readonly INVALID_PRODUCER_ID_MAPPING: 49;
    readonly INVALID_TRANSACTION_TIMEOUT: 50;
    readonly CONCURRENT_TRANSACTIONS: 51;
    readonly TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 53;
    readonly OPERATION_NOT_ATTEMPTED: 55;
    readonly KAFKA_STORAGE_ERROR: 56;
    readonly SASL_AUTHENTICATION_FAILED: 58;
    readonly UNKNOWN_PRODUCER_ID: 59;
    readonly NON_EMPTY_GROUP: 68;
    readonly GROUP_ID_NOT_FOUND: 69;
    readonly FETCH_SESSION_ID_NOT_FOUND: 70;
    readonly INVALID_FETCH_SESSION_EPOCH: 71;
    readonly FENCED_LEADER_EPOCH: 74;
    readonly UNKNOWN_LEADER_EPOCH: 75;
    readonly UNSUPPORTED_COMPRESSION_TYPE: 76;
    readonly OFFSET_NOT_AVAILABLE: 78;
    readonly MEMBER_ID_REQUIRED: 79;
    readonly PREFERRED_LEADER_NOT_AVAILABLE: 80;
    readonly GROUP_MAX_SIZE_REACHED: 81;
    readonly FENCED_INSTANCE_ID: 82;
    readonly ELIGIBLE_LEADERS_NOT_AVAILABLE: 83;
    readonly ELECTION_NOT_NEEDED: 84;
    readonly NO_REASSIGNMENT_IN_PROGRESS: 85;
    readonly GROUP_SUBSCRIBED_TO_TOPIC: 86;
    readonly INVALID_RECORD: 87;
    readonly UNSTABLE_OFFSET_COMMIT: 88;
    readonly THROTTLING_QUOTA_EXCEEDED: 89;
    readonly PRODUCER_FENCED: 90;
    readonly UNKNOWN_TOPIC_ID: 100;
    readonly INCONSISTENT_TOPIC_ID: 103;
    readonly TRANSACTIONAL_ID_NOT_FOUND: 105;
    readonly FETCH_SESSION_TOPIC_ID_ERROR: 106;
    readonly FENCED_MEMBER_EPOCH: 110;
    readonly UNRELEASED_INSTANCE_ID: 111;
    readonly UNSUPPORTED_ASSIGNOR: 112;
    readonly STALE_MEMBER_EPOCH: 113;
    readonly TRANSACTION_ABORTABLE: 120;
    readonly INVALID_REGULAR_EXPRESSION: 128;
    readonly REBOOTSTRAP_REQUIRED: 129;
};
export declare type ProtocolErrorName = keyof typeof protocolErrorCodes;
export declare function protocolErrorName(code: number): string;
export declare type RequestHeader = ValueOf<typeof requestHeader>;
declare const requestHeader: {
    requestApiKey: Field<number>;
    requestApiVersion: Field<number>;
    correlationId: Field<number>;
    clientId: Field<string | null>;
};
declare const responseHeader: {
    correlationId: Field<number>;
};
export declare const saslAuthenticate: Api<{
    authBytes: Field<Uint8Array<ArrayBufferLike>>;
}, {
    errorCode: Field<number>;
    errorMessage: Field<string | null>;
    authBytes: Field<Uint8Array<ArrayBufferLike>>;
    sessionLifetimeMs: Field<bigint>;
}>;
export declare const saslHandshake: Api<{
    mechanism: Field<string>;
}, {
    errorCode: Field<number>;
    mechanisms: Field<readonly string[]>;
}>;
export declare const syncGroup: Api<{
    groupId: Field<string>;
    generationId: Field<number>;
    memberId: Field<string>;
    groupInstanceId: Field<string | null>;
    protocolType: Field<string | null>;
    protocolName: Field<string | null>;
    assignments: Field<readonly ValueOf<    {
    readonly memberId: Field<string>;
    readonly assignment: Field<Uint8Array<ArrayBufferLike>>;
    }>[]>;
}, {
    throttleTimeMs: Field<number>;
    errorCode: Field<number>;
    protocolType: Field<string | null>;
    protocolName: Field<string | null>;
    assignment: Field<Uint8Array<ArrayBufferLike>>;
}>;
export declare const transactionLogKey: EmbeddedMessage<{
    transactionalId: Field<string>;
}>;
export declare const transactionLogValue: EmbeddedMessage<{
    producerId: Field<bigint>;
    previousProducerId: Field<bigint>;
    nextProducerId: Field<bigint>;
    producerEpoch: Field<number>;
    nextProducerEpoch: Field<number>;
    transactionTimeoutMs: Field<number>;
    transactionStatus: Field<number>;
    transactionPartitions: Field<readonly ValueOf<    {
    readonly topic: Field<string>;
    readonly partitionIds: Field<readonly number[]>;
    }>[] | null>;
    transactionLastUpdateTimestampMs: Field<bigint>;
    transactionStartTimestampMs: Field<bigint>;
    clientTransactionVersion: Field<number>;
}>;
export declare const txnOffsetCommit: Api<{
    transactionalId: Field<string>;
    groupId: Field<string>;
    producerId: Field<bigint>;
    producerEpoch: Field<number>;
    generationId: Field<number>;
    memberId: Field<string>;
    groupInstanceId: Field<string | null>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly committedOffset: Field<bigint>;
    readonly committedLeaderEpoch: Field<number>;
    readonly committedMetadata: Field<string | null>;
    }>[]>;
    }>[]>;
}, {
    throttleTimeMs: Field<number>;
    topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly errorCode: Field<number>;
    }>[]>;
    }>[]>;
}>;
export declare type ValueOf<F extends Fields> = {
    readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never;
};
export declare interface VersionRange {
    readonly min: number;
    readonly max: number;
}
export declare type Versions = `${number}+` | `${number}-${number}` | `${number}`;
export declare const writeTxnMarkers: Api<{
    markers: Field<readonly ValueOf<    {
    readonly producerId: Field<bigint>;
    readonly producerEpoch: Field<number>;
    readonly transactionResult: Field<boolean>;
    readonly topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitionIndexes: Field<readonly number[]>;
    }>[]>;
    readonly coordinatorEpoch: Field<number>;
    }>[]>;
}, {
    markers: Field<readonly ValueOf<    {
    readonly producerId: Field<bigint>;
    readonly topics: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly partitions: Field<readonly ValueOf<    {
    readonly partitionIndex: Field<number>;
    readonly errorCode: Field<number>;
    }>[]>;
    }>[]>;
    }>[]>;
}>;
export declare const zeroUuid = "AAAAAAAAAAAAAAAAAAAAAA";
export { }
