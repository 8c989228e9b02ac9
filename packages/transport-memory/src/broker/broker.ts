import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ClusterMetadata, PartitionResult, ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import type { Codecs } from '../config/codecs.ts';
import type { EventLog } from '../config/events.ts';
import type { FaultPlan, InjectedError } from '../config/fault-plan.ts';
import { isInternal } from '../config/internal-topics.ts';
import type { ClusterSettings } from '../config/options.ts';
import type { GroupCoordinator } from '../group/coordinator.ts';
import type { GroupCoordinators } from '../group/coordinators.ts';
import { handleGroupRequests } from '../group/handle-requests.ts';
import { namingAllRecords } from '../log/record-rules.ts';
import type { Controller } from '../replication/controller.ts';
import type { BrokerProcess } from '../replication/partition-member.ts';
import { ProducerIdAllocator } from '../replication/producer-ids.ts';
import { TransactionAdmission } from '../transaction/admission.ts';
import type { CoordinatorProcess, TransactionCoordinator } from '../transaction/coordinator.ts';
import type { TransactionCoordinators } from '../transaction/coordinators.ts';
import { handleTransactionRequest } from '../transaction/handle-request.ts';
import { describeProducers, writeMarkers } from '../transaction/partition-requests.ts';
import type { AdminApiName } from './admin-messages.ts';
import { handleAdminRequest } from './admin-requests.ts';
import { BrokerSocket, type Envelope, type SocketBroker, type SocketClient } from './broker-socket.ts';
import { FetchHandler } from './fetch-handler.ts';
import { findOffset, WaitingFetches } from './fetching.ts';
import { findEpochEnd } from './leader-epochs.ts';
import type { ClusterReply, ClusterRequest, ConnectionApiName, PartitionName } from './requests.ts';
import { namedBy, requestFields } from './requests.ts';

export type BrokerState = 'running' | 'paused' | 'killed';

const { INVALID_TOPIC_EXCEPTION, POLICY_VIOLATION, UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;

export interface BrokerContext {
  readonly controller: Controller;
  readonly groups: GroupCoordinators;
  readonly transactions: TransactionCoordinators;
  readonly codecs: Codecs;
  readonly events: EventLog;
  readonly settings: ClusterSettings;
}

/** One broker: a process that can be killed, paused and restarted, with its connections and request handlers. */
export class Broker implements BrokerProcess, SocketBroker, CoordinatorProcess {
  readonly brokerId: number;
  readonly events: EventLog;
  readonly codecs: Codecs;
  readonly fetchHandler: FetchHandler;
  readonly #controller: Controller;
  readonly #producerIds: ProducerIdAllocator;
  readonly #sockets = new Set<BrokerSocket>();
  /** Clients connecting to a paused broker: the kernel accepts them, but they get no response. */
  readonly #pendingConnects = new Map<SocketClient, () => void>();
  readonly #findPartition = (topic: string, partition: number) => this.#controller.partition(topic, partition);
  readonly #fetches: WaitingFetches;
  readonly #groups: GroupCoordinators;
  readonly #groupCoordinator: GroupCoordinator;
  readonly #transactions: TransactionCoordinators;
  readonly #transactionCoordinator: TransactionCoordinator;
  readonly #admission: TransactionAdmission;
  /** Work to run when the broker resumes. */
  #postponed: (() => void)[] = [];
  #state: BrokerState = 'running';
  #incarnation = 0;

  constructor(brokerId: number, context: BrokerContext) {
    const { controller, groups, transactions, codecs, events, settings } = context;
    const { runtime } = settings;
    this.fetchHandler = new FetchHandler(settings, brokerId);
    this.#fetches = new WaitingFetches(brokerId, controller, runtime);
    this.#groups = groups;
    this.brokerId = brokerId;
    this.codecs = codecs;
    this.events = events;
    this.#controller = controller;
    this.#producerIds = new ProducerIdAllocator(brokerId, controller.producerIds);
    this.#transactions = transactions;
    this.#transactionCoordinator = transactions.join(this);
    this.#groupCoordinator = groups.join(this);
    this.#admission = new TransactionAdmission(this, transactions, runtime);
  }

  readonly nextProducerId = (): bigint | null => this.#producerIds.next();

  /** Runs `work` now or on resume; never if the broker dies first. */
  whenRunning(work: () => void): void {
    if (this.#state === 'running') work();
    else if (this.#state === 'paused') this.#postponed.push(work);
  }

  get state(): BrokerState {
    return this.#state;
  }

  get isRunning(): boolean {
    return this.#state === 'running';
  }

  /** The broker's incarnation, incremented on each restart. */
  get incarnation(): number {
    return this.#incarnation;
  }

  // ---- the process

  /** SIGKILL: connections break and unprocessed requests are lost. The logs survive. */
  kill(): void {
    if (this.#state === 'killed') return;
    this.events.record({ type: 'broker-killed', brokerId: this.brokerId });
    this.#end('was killed');
    this.#controller.brokerKilled(this.brokerId);
  }

  /** Starts a killed broker. A running one first does a controlled shutdown, which moves its leaderships. */
  restart(): void {
    const cleanStop = this.#state === 'running';
    if (cleanStop) {
      this.#controller.brokerStopping(this.brokerId);
      this.events.record({ type: 'broker-stopped', brokerId: this.brokerId });
    }
    if (this.#state !== 'killed') this.#end('was stopped');
    for (const member of this.#controller.membersOf(this.brokerId)) member.replica.restart({ cleanStop });
    this.#producerIds.restart();
    this.#state = 'running';
    this.events.record({ type: 'broker-started', brokerId: this.brokerId });
    this.#controller.brokerStarted(this.brokerId);
  }

  /** SIGSTOP: connections stay open, requests queue up and no responses are sent. */
  pause(): void {
    if (this.#state !== 'running') return;
    this.#state = 'paused';
    this.events.record({ type: 'broker-paused', brokerId: this.brokerId });
    this.#controller.brokerPaused(this.brokerId);
  }

  /** SIGCONT: processes queued requests with its stale metadata, and only then learns of leader changes. */
  resume(): void {
    if (this.#state !== 'paused') return;
    this.#state = 'running';
    this.events.record({ type: 'broker-resumed', brokerId: this.brokerId });
    this.#fetches.recheckAll();
    for (const work of this.#postponed.splice(0)) work();
    for (const socket of [...this.#sockets]) socket.work();
    this.#controller.brokerResumed(this.brokerId);
    const pendingConnects = [...this.#pendingConnects.values()];
    this.#pendingConnects.clear();
    for (const retryConnect of pendingConnects) retryConnect();
  }

  /** Completes all delayed fetches, once their clients are gone. */
  completeWaitingFetches(): void {
    this.#fetches.completeAll();
  }

  #end(how: string): void {
    this.#state = 'killed';
    this.#incarnation++;
    this.#fetches.die();
    this.fetchHandler.die();
    this.#postponed = [];
    this.#transactionCoordinator.die();
    this.#groupCoordinator.die();
    for (const member of this.#controller.membersOf(this.brokerId)) member.die();
    const sockets = [...this.#sockets];
    this.#sockets.clear();
    for (const socket of sockets) socket.die(`the broker ${how}`);
    const pendingConnects = [...this.#pendingConnects.values()];
    this.#pendingConnects.clear();
    for (const retryConnect of pendingConnects) retryConnect();
  }

  // ---- connections

  /** After `hangs`, `retryConnect` is called when the client should try again. */
  accept(client: SocketClient, retryConnect: () => void): BrokerSocket | 'refused' | 'hangs' {
    if (this.#state === 'killed') return 'refused';
    if (this.#state === 'paused') {
      this.#pendingConnects.set(client, retryConnect);
      return 'hangs';
    }
    const socket = new BrokerSocket(this, client);
    this.#sockets.add(socket);
    return socket;
  }

  cancelConnect(client: SocketClient): void {
    this.#pendingConnects.delete(client);
  }

  /** Receives an injected duplicate, which belongs to no client connection. */
  receiveStray(envelope: Envelope): void {
    if (this.#state === 'killed') return;
    new BrokerSocket(this, null).receive(envelope);
  }

  /** Registers a socket, so that it is processed on resume. */
  remember(socket: BrokerSocket): void {
    this.#sockets.add(socket);
  }

  forget(socket: BrokerSocket): void {
    this.#sockets.delete(socket);
  }

  // ---- requests

  /** Processes one request. `done` is called once, unless the broker dies first. */
  handle(envelope: Envelope, done: (reply: ClusterReply) => void): void {
    if (envelope.request.api !== 'fetch') {
      this.#handle(envelope, done);
      return;
    }
    const { read, complete } = this.fetchHandler.begin(envelope.request.fetch);
    this.#handle({ ...envelope, request: { api: 'fetch', fetch: read } }, (reply) => done(complete(reply)));
  }

  #handle({ request, plan }: Envelope, done: (reply: ClusterReply) => void): void {
    if (plan?.kill === 'before') {
      this.kill();
      return;
    }
    for (const { topic, partition } of namedBy(request)) this.#findPartition(topic, partition)?.cleaner.runDueChecks();
    const failure = request.api === 'produce' ? undefined : plan?.answers.find(({ where }) => where === null);
    const fail = (injected: InjectedError): ClusterReply => {
      this.#reportInjected(injected, request);
      return { api: 'error', errorCode: injected.errorCode };
    };
    const finish = (reply: ClusterReply): void => {
      if (plan?.kill === 'after') this.kill();
      else done(failure?.when === 'after' && reply.api !== 'error' ? fail(failure) : reply);
    };
    if (failure?.when === 'before') {
      finish(fail(failure));
    } else if (request.api === 'produce') {
      this.#produce(request, plan, (results) => finish({ api: 'produce', results }));
    } else if (request.api === 'initProducerId') {
      this.#initProducerId(request, finish);
    } else if (request.api === 'metadata') {
      finish({ api: 'metadata', metadata: this.#metadata(request, plan) });
    } else if (request.api === 'fetch') {
      const isRunning = () => this.isRunning;
      this.#fetches.fetch(request.fetch, isRunning, (partitions) => finish({ api: 'fetch', partitions }));
    } else if ('groups' in request) {
      const { api, groups } = request;
      const partitionOf = (groupId: string) => this.#groups.partitionOf(groupId);
      handleGroupRequests(groups, this.#groupCoordinator, partitionOf, this.#admission, (replies) =>
        finish({ api, groups: replies }),
      );
    } else if ('transaction' in request) {
      const { api, transaction } = request;
      const exists = ({ topic, partition }: PartitionName) => this.#findPartition(topic, partition) !== undefined;
      handleTransactionRequest(this.#transactionCoordinator, exists, transaction, (reply) =>
        finish({ api, transaction: reply }),
      );
    } else {
      finish(this.#respondAtOnce(request));
    }
  }

  #respondAtOnce(
    request: Extract<
      ClusterRequest,
      {
        api:
          | ConnectionApiName
          | 'offsetForLeaderEpoch'
          | 'listOffsets'
          | AdminApiName
          | 'findCoordinator'
          | 'listGroups'
          | 'describeProducers'
          | 'writeTxnMarkers';
      }
    >,
  ): ClusterReply {
    const { api } = request;
    const { brokerId } = this;
    const find = this.#findPartition;
    if (api === 'apiVersions' || api === 'saslHandshake' || api === 'saslAuthenticate') return { api };
    if (api === 'listGroups') return { api, groups: this.#groupCoordinator.list() };
    if (api === 'findCoordinator') {
      const brokerOf = (id: string): number =>
        request.of === 'group' ? this.#groups.brokerOf(id) : this.#transactions.brokerOf(id);
      return { api, brokerIds: request.ids.map(brokerOf) };
    }
    if (api === 'listOffsets') {
      return {
        api,
        partitions: request.partitions.map((query) =>
          findOffset(brokerId, find, this.codecs, query, request.isReadCommitted),
        ),
      };
    }
    if (api === 'offsetForLeaderEpoch')
      return {
        api,
        partitions: request.partitions.map((query) => findEpochEnd(brokerId, find, query)),
      };
    if (api === 'describeProducers')
      return { api, partitions: request.partitions.map((name) => describeProducers(brokerId, find, name)) };
    if (api === 'writeTxnMarkers')
      return { api, errorCodes: request.markers.map((each) => writeMarkers(brokerId, find, each)) };
    return { api, body: handleAdminRequest(this.#controller, brokerId, request) };
  }

  #initProducerId(
    { transactional }: Extract<ClusterRequest, { api: 'initProducerId' }>,
    done: (reply: ClusterReply) => void,
  ): void {
    const respond = (errorCode: number, identity: ProducerIdentity | null): void =>
      done(identity === null ? { api: 'error', errorCode } : { api: 'initProducerId', identity });
    if (transactional !== undefined) {
      this.#transactionCoordinator.initialise(transactional.transactionalId, transactional, respond);
      return;
    }
    const producerId = this.#producerIds.next();
    respond(protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, producerId === null ? null : { producerId, epoch: 0 });
  }

  #metadata(request: Extract<ClusterRequest, { api: 'metadata' }>, plan: FaultPlan | null): ClusterMetadata {
    if (request.mayCreate) this.#controller.createMissing(request.topics);
    const { topics, ...cluster } = this.#controller.metadata(request.topics);
    return {
      ...cluster,
      topics: topics.map((found) => {
        const injected = plan === null ? undefined : injectedErrorFor(plan, found.topic, null);
        if (injected === undefined) return found;
        this.#reportInjected(injected, request);
        return { topic: found.topic, errorCode: injected.errorCode, partitions: [] };
      }),
    };
  }

  #produce(
    { produce, isOwned, refusals }: Extract<ClusterRequest, { api: 'produce' }>,
    plan: FaultPlan | null,
    done: (results: PartitionResult[]) => void,
  ): void {
    const { partitions, acks, timeoutMs, transaction } = produce;
    const terms = { acks, timeoutMs, transaction, isOwned };
    const results: PartitionResult[] = new Array(partitions.length);
    let left = partitions.length;
    if (left === 0) done(results);
    for (let index = 0; index < partitions.length; index++) {
      const { topic, topicId, partition, batch } = partitions[index]!;
      const settle = (result: PartitionResult): void => {
        results[index] = result;
        if (--left === 0) done(results);
      };
      const injected = plan === null ? undefined : injectedErrorFor(plan, topic, partition);
      if (injected?.when === 'before') {
        settle({ ...this.#inject(injected, { topic, partition }), ...namingAllRecords(injected.errorCode, batch) });
        continue;
      }
      const respond =
        injected === undefined
          ? settle
          : // An injected `after` error implies that the batch was appended, so it must not replace a real rejection.
            (result: PartitionResult) =>
              settle(result.errorCode === 0 ? this.#inject(injected, { topic, partition }) : result);
      const found = this.#controller.partition(topic, partition);
      if (this.#controller.isOtherTopic(topic, topicId)) {
        respond(refusedResult({ topic, partition }, UNKNOWN_TOPIC_ID));
      } else if (found === undefined) respond(refusedResult({ topic, partition }, UNKNOWN_TOPIC_OR_PARTITION));
      else if (refusals?.[index]) respond(refusedResult({ topic, partition }, refusals[index]!));
      else if (isInternal(topic)) respond(refusedResult({ topic, partition }, INVALID_TOPIC_EXCEPTION));
      else {
        const errorMessage = this.#controller.refusalOf?.(topic);
        if (errorMessage) respond({ ...refusedResult({ topic, partition }, POLICY_VIOLATION), errorMessage });
        else this.#admission.append(found, batch, terms, respond);
      }
    }
  }

  #inject(injected: InjectedError, where: PartitionName): PartitionResult {
    const { errorCode, when } = injected;
    this.events.record({
      type: 'error-injected',
      errorCode,
      when,
      brokerId: this.brokerId,
      api: 'produce',
      partitions: [where],
    });
    return { ...refusedResult(where, errorCode), logStartOffset: injected.logStartOffset };
  }

  #reportInjected({ errorCode, when }: InjectedError, request: Envelope['request']): void {
    this.events.record({ type: 'error-injected', errorCode, when, ...requestFields(this.brokerId, request) });
  }
}

function injectedErrorFor(plan: FaultPlan, topic: string, partition: number | null): InjectedError | undefined {
  return plan.answers.find(({ where }) => where?.topic === topic && where.partition === partition);
}

function refusedResult({ topic, partition }: PartitionName, errorCode: number): PartitionResult {
  return { topic, partition, errorCode, baseOffset: -1n, logAppendTimeMs: -1, logStartOffset: -1n };
}
