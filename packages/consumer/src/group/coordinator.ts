import type { Api, Fields, Given, ValueOf } from '@sendonce/kafka-protocol';
import {
  lookUpCoordinator,
  type ProtocolAnswer,
  type ProtocolRequestOptions,
  type ProtocolTransport,
  protocolErrorCodes,
  type Runtime,
  SendonceError,
  TransportError,
} from '@sendonce/producer-core/transport';
import { groupActionFor, groupErrorText } from './group-errors.ts';

/** Longer than a broker waits for the replicas of a commit. */
const requestTimeoutMs = 7_000;
/** Any broker can respond at once. One that does not is frozen, and another is tried. */
const findTimeoutMs = 3_000;
/** If a response is this late, the consumer checks whether the coordinator has moved. */
const lateAfterMs = 2_000;

/** The group coordinator: looked up on demand, and again when it does not respond or has moved. */
export class Coordinator {
  readonly #transport: ProtocolTransport;
  readonly #groupId: string;
  readonly #runtime: Runtime;
  #finding: Promise<number> | null = null;

  constructor(transport: ProtocolTransport, groupId: string, runtime: Runtime) {
    this.#transport = transport;
    this.#groupId = groupId;
    this.#runtime = runtime;
  }

  /**
   * Requests that wait for other members pass their own `connection`, so that they do not block the
   * rest.
   */
  async request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    body: Given<ValueOf<Q>>,
    options: Partial<ProtocolRequestOptions> = {},
  ): Promise<ProtocolAnswer<R>> {
    const finding = this.#find();
    try {
      const brokerId = await finding;
      const given = { timeoutMs: requestTimeoutMs, connection: 'group', ...options };
      return await this.#unlessMoved(brokerId, this.#transport.request(brokerId, api, body, given));
    } catch (error) {
      if (error instanceof TransportError && this.#finding === finding) this.forget();
      throw error;
    }
  }

  /**
   * For a final request, which nothing later would repeat: retries once if the coordinator is
   * unavailable or has moved.
   */
  async follow(send: () => Promise<{ readonly body: { readonly errorCode: number } }>): Promise<void> {
    const response = await send().catch(() => null);
    if (response !== null && groupActionFor(response.body.errorCode) !== 'move') return;
    this.forget();
    await send();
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
   * Otherwise a frozen broker would block the group until the request times out, long after it was
   * replaced.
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
      // A separate connection: if it shared one and broke it, later requests could overtake those
      // in flight to the coordinator.
      { timeoutMs: findTimeoutMs, connection: 'find' },
    );
    if (found.errorCode === protocolErrorCodes.NONE) return found.nodeId;
    throw new SendonceError(`No coordinator is available for group "${groupId}": ${groupErrorText(found.errorCode)}`, {
      code: 'NO_COORDINATOR',
      retriable: true,
    });
  }
}
