import type { Api, Fields, Given, ValueOf } from '@sendonce/kafka-protocol';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { type Runtime, SendonceError, TransportError } from '@sendonce/kafka-protocol/common';
import {
  lookUpCoordinator,
  type ProtocolRequestOptions,
  type ProtocolResponse,
  type ProtocolTransport,
} from '@sendonce/kafka-protocol/transport';
import { Condition } from '../time/condition.ts';
import { type GroupAction, GroupError, groupActionFor, groupErrorText } from './group-errors.ts';

/** The default timeout of coordinator requests. It is longer than a broker waits for a commit to be replicated. */
const requestTimeoutMs = 7_000;
/** The timeout of FindCoordinator. Any broker can respond at once, so a slow one is assumed to be frozen, and another is tried. */
const findTimeoutMs = 3_000;
/** If a response is this late, the consumer checks whether the coordinator has moved. */
const lateAfterMs = 2_000;
const finalAttempts = 5;
/** How long `deliver` waits for the response to one attempt before it starts the next. */
const finalAttemptMs = 500;
/** The backoff between the attempts of `deliver` grows by this much with each failure. */
const finalBackoffMs = 100;

/** Sends requests to a group's coordinator. The coordinator is looked up on demand, and again when it does not respond or has moved. */
export class Coordinator {
  readonly #transport: ProtocolTransport;
  readonly #groupId: string;
  readonly #runtime: Runtime;
  readonly #timeoutMs: number;
  readonly #connection: string;
  #finding: Promise<number> | null = null;

  constructor(
    transport: ProtocolTransport,
    groupId: string,
    runtime: Runtime,
    timeoutMs = requestTimeoutMs,
    connection = 'group',
  ) {
    this.#connection = connection;
    this.#transport = transport;
    this.#groupId = groupId;
    this.#runtime = runtime;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Sends a request to the coordinator. A request that waits for other members, such as JoinGroup, must name its own `connection` in
   * `options`, or it would block the other requests to the coordinator.
   */
  async request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    body: Given<ValueOf<Q>>,
    options: Partial<ProtocolRequestOptions> = {},
  ): Promise<ProtocolResponse<R>> {
    const finding = this.#find();
    try {
      const brokerId = await finding;
      const given = { timeoutMs: this.#timeoutMs, connection: this.#connection, ...options };
      return await this.#unlessMoved(brokerId, this.#transport.request(brokerId, api, body, given));
    } catch (error) {
      if (error instanceof TransportError && this.#finding === finding) this.forget();
      throw error;
    }
  }

  /** Returns a heartbeat timeout that leaves time for a retry before the session expires, even if other requests have a longer timeout. */
  heartbeatTimeoutMs(sessionTimeoutMs: number): number {
    return Math.min(this.#timeoutMs, Math.max(requestTimeoutMs, sessionTimeoutMs / 2));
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
    throw failure ?? new SendonceError('The group coordinator did not respond.', { code: 'GROUP', retriable: true });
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

  /**
   * Waits for `response`, but rejects early if the response is late and the coordinator has moved. Otherwise a frozen broker would block
   * the group until the request times out, long after it was replaced.
   */
  #unlessMoved<T>(brokerId: number, response: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      let hasResponded = false;
      const checkCoordinator = async (): Promise<void> => {
        const found = await this.#lookUp().catch(() => brokerId);
        if (hasResponded) return;
        if (found === brokerId) {
          timer = this.#runtime.schedule(lateAfterMs, checkCoordinator);
          return;
        }
        this.#finding = Promise.resolve(found);
        reject(
          new SendonceError(
            `Broker ${brokerId} did not respond, and the group coordinator has moved to broker ${found}.`,
            {
              code: 'COORDINATOR_MOVED',
              retriable: true,
            },
          ),
        );
      };
      let timer = this.#runtime.schedule(lateAfterMs, checkCoordinator);
      response.then(resolve, reject).finally(() => {
        hasResponded = true;
        this.#runtime.cancel(timer);
      });
    });
  }

  async #lookUp(): Promise<number> {
    const groupId = this.#groupId;
    const found = await lookUpCoordinator(
      this.#transport,
      { key: groupId, keyType: 0 },
      // The lookup uses its own connection. If a failed lookup broke a connection that it shared with other requests, later requests would
      // go out on a new connection, and could overtake those still in flight to the coordinator.
      { timeoutMs: findTimeoutMs, connection: 'find' },
    );
    if (found.errorCode === protocolErrorCodes.NONE) return found.nodeId;
    throw new SendonceError(`No coordinator is available for group "${groupId}": ${groupErrorText(found.errorCode)}`, {
      code: 'NO_COORDINATOR',
      retriable: true,
    });
  }
}
