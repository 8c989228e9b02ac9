import { defaultRequestTimeoutMs, type Runtime, SendonceError, TransportError, within } from '@sendonce/foundation';
import type { Api, Fields, Given, ValueOf } from '@sendonce/kafka-protocol';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import {
  lookUpCoordinator,
  type ProtocolRequestOptions,
  type ProtocolResponse,
  type ProtocolTransport,
} from '@sendonce/kafka-protocol/transport';
import { Admin } from '../cluster/admin.ts';
import { LostResponseError, RequestWatch, type WatchedOptions } from '../cluster/request-watch.ts';
import { unlessMoved } from '../cluster/unless-moved.ts';
import { Condition } from '../time/condition.ts';
import { type GroupAction, GroupError, GroupLookupError, groupActionFor } from './group-errors.ts';

/** When a request is checked for a lost response. It is longer than a broker waits for a commit to be replicated. */
const checkAfterMs = 7_000;
/** If FindCoordinator takes this long, its broker may be frozen. */
const lookUpLateMs = 1_000;
const finalAttempts = 5;
/** How long `deliver` waits for the response to one attempt before it starts the next. */
const finalAttemptMs = 500;
/** The backoff between the attempts of `deliver` grows by this much with each failure. */
const finalBackoffMs = 100;

/** Sends requests to a group's coordinator. The coordinator is looked up on demand, and again when it does not respond or has moved. */
export class Coordinator {
  readonly admin: Admin = new Admin((api, body, options) => this.request(api, body, options));
  readonly #transport: ProtocolTransport;
  readonly #groupId: string;
  readonly #runtime: Runtime;
  readonly #requests: RequestWatch;
  readonly #timeoutMs: number | undefined;
  readonly #defaults: ProtocolRequestOptions;
  /** The broker to which the latest request went. */
  #brokerId: number | null = null;
  #finding: Promise<number> | null = null;
  /** The lookup in flight. Callers share it, or their lookups would queue up at a slow broker. */
  #lookingUp: Promise<number> | null = null;

  /** With a `timeoutMs`, a request waits for all of that time, even if its response seems to be lost. */
  constructor(
    transport: ProtocolTransport,
    groupId: string,
    runtime: Runtime,
    timeoutMs?: number,
    connection = 'group',
  ) {
    this.#defaults = { timeoutMs: timeoutMs ?? defaultRequestTimeoutMs, connection };
    this.#transport = transport;
    this.#groupId = groupId;
    this.#runtime = runtime;
    this.#requests = new RequestWatch(transport, runtime);
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Sends a request to the coordinator. A request that waits for other members, such as JoinGroup, must name its own `connection` in
   * `options`, or it would block the other requests to the coordinator.
   */
  async request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    body: Given<ValueOf<Q>>,
    options: Partial<WatchedOptions> = {},
  ): Promise<ProtocolResponse<R>> {
    const finding = this.#find();
    try {
      const brokerId = await finding;
      this.#brokerId = brokerId;
      const response = this.#requests.request(brokerId, api, body, {
        ...this.#defaults,
        checkAfterMs: this.#timeoutMs ?? checkAfterMs,
        ...options,
      });
      return await unlessMoved(response, () => this.#findMove(brokerId), this.#runtime);
    } catch (error) {
      const isUnreachable = error instanceof TransportError && !(error instanceof LostResponseError);
      if (isUnreachable && this.#finding === finding) this.forget();
      throw error;
    }
  }

  /** Sends a request to the same broker as the latest one, since a lookup would wait for a response. There must have been such a request. */
  follow<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    body: Given<ValueOf<Q>>,
    options: Partial<ProtocolRequestOptions>,
  ): Promise<ProtocolResponse<R>> {
    return this.#requests.request(this.#brokerId!, api, body, { ...this.#defaults, ...options });
  }

  /** The coordinator's broker ID while it responds neither to requests nor to probes; otherwise `null`. */
  get silentBrokerId(): number | null {
    return this.#brokerId !== null && this.#requests.isSilent(this.#brokerId) ? this.#brokerId : null;
  }

  /** Returns when a heartbeat is checked for a lost response: in time for a retry within the session, even if others wait for longer. */
  heartbeatTimeoutMs(sessionTimeoutMs: number): number {
    return Math.min(this.#timeoutMs ?? checkAfterMs, Math.max(checkAfterMs, sessionTimeoutMs / 2));
  }

  /**
   * Sends a request that nothing later would repeat, such as LeaveGroup, and retries it until the coordinator confirms it. An attempt
   * without a response may only be slow, so it keeps running while the next one starts on a connection of its own.
   * @throws if no attempt is confirmed within `timeoutMs`.
   */
  async deliver(
    timeoutMs: number,
    send: (options: Partial<ProtocolRequestOptions>) => Promise<{ readonly body: { readonly errorCode: number } }>,
  ): Promise<void> {
    const wakeUp = new Condition(this.#runtime);
    const endMs = this.#runtime.monotonicMs() + timeoutMs;
    const leftMs = (): number => endMs - this.#runtime.monotonicMs();
    let isDelivered = false;
    let pending = 0;
    let failure: unknown = null;
    const attempt = async (nth: number): Promise<void> => {
      pending++;
      try {
        const { errorCode } = (await send(nth === 0 ? {} : { connection: `final-${nth}` })).body;
        const action = groupActionFor(errorCode);
        if (action === 'rediscover' || action === 'retry') failure = new GroupError(errorCode, 'Leaving the group');
        else isDelivered = true;
      } catch (error) {
        failure = error;
      }
      pending--;
      wakeUp.notify();
    };
    for (let nth = 0; nth < finalAttempts && !isDelivered && leftMs() > 0; nth++) {
      if (nth > 0) this.forget();
      void attempt(nth);
      await wakeUp.wait(Math.min(finalAttemptMs, leftMs() / 3));
      if (!isDelivered && pending === 0) await wakeUp.wait(Math.min(nth * finalBackoffMs, leftMs() / 3));
    }
    while (!isDelivered && pending > 0 && leftMs() > 0) await wakeUp.wait(leftMs());
    if (isDelivered) return;
    const what = 'The group coordinator did not respond. If it is only slow, the request still takes effect.';
    throw failure ?? new SendonceError(what, { code: 'GROUP', retriable: true });
  }

  /** Returns the action for an error code in a coordinator response. If the coordinator has moved, the next request looks it up again. */
  actionFor(errorCode: number): GroupAction {
    const action = groupActionFor(errorCode);
    if (action === 'rediscover') this.forget();
    return action;
  }

  forget(): void {
    this.#finding = null;
  }

  #find(): Promise<number> {
    if (this.#finding !== null) return this.#finding;
    const finding = this.#lookUp();
    this.#finding = finding;
    finding.catch(() => {
      if (this.#finding === finding) this.forget();
    });
    return finding;
  }

  async #findMove(from: number): Promise<SendonceError | null> {
    const found = await this.#lookUp();
    if (found === from) return null;
    this.#finding = Promise.resolve(found);
    const what = `Broker ${from} did not respond, and the group coordinator has moved to broker ${found}.`;
    return new SendonceError(what, { code: 'COORDINATOR_MOVED', retriable: true });
  }

  #lookUp(): Promise<number> {
    this.#lookingUp ??= this.#lookUpWithFurtherTries().finally(() => {
      this.#lookingUp = null;
    });
    return this.#lookingUp;
  }

  /**
   * A short timeout would close the metadata connection of a broker that is only slow. So a late lookup is followed by a metadata request,
   * for which the transport leaves a silent broker. If that request ends first, another lookup races the earlier ones.
   */
  async #lookUpWithFurtherTries(): Promise<number> {
    let found = this.#askAnyBroker();
    for (let lateMs = lookUpLateMs; !(await within(lateMs, found, this.#runtime)); lateMs *= 2) {
      const isOvertaken = this.#transport.metadata([]).then(
        () => true,
        () => true,
      );
      if (!(await Promise.race([found.then(() => false), isOvertaken]))) break;
      found = Promise.race([found, this.#askAnyBroker()]);
    }
    return found;
  }

  async #askAnyBroker(): Promise<number> {
    const groupId = this.#groupId;
    const found = await lookUpCoordinator(
      this.#transport,
      { key: groupId, keyType: 0 },
      // The lookup uses its own connection. If a failed lookup broke a connection that it shared with other requests, later requests would
      // go out on a new connection, and could overtake those still in flight to the coordinator.
      { timeoutMs: defaultRequestTimeoutMs, connection: 'find' },
    );
    if (found.errorCode === protocolErrorCodes.NONE) return found.nodeId;
    throw new GroupLookupError(`No coordinator is available for group "${groupId}"`, 'NO_COORDINATOR', found.errorCode);
  }
}
