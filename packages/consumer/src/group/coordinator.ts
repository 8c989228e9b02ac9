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
/** Any broker knows who it is. One that says nothing is frozen, and another one is asked. */
const findTimeoutMs = 3_000;
/** Who owes an answer for so long may coordinate the group no more. */
const lateAfterMs = 2_000;

/** The broker that coordinates the group: found when it is needed, and found anew when it doesn't answer or says that it is another one. */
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

  /** `connection`: one that waits for other members must not hold up the rest. */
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

  /** For a last word, which no later request makes up for: said once more when the broker that was known is away, or coordinates no more. */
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

  /** A broker that is frozen would hold up the group until the request's time is over, long after another one has taken its place. */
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
          new SendonceError(`Broker ${brokerId} did not answer, and broker ${found} coordinates the group now.`, {
            code: 'COORDINATOR_MOVED',
            retriable: true,
          }),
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
      // On a connection of its own: if that one breaks, what is still on its way to the coordinator isn't overtaken by what comes next.
      { timeoutMs: findTimeoutMs, connection: 'find' },
    );
    if (found.errorCode === protocolErrorCodes.NONE) return found.nodeId;
    throw new SendonceError(`Nobody coordinates the group "${groupId}": ${groupErrorText(found.errorCode)}`, {
      code: 'NO_COORDINATOR',
      retriable: true,
    });
  }
}
