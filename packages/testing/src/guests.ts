/**
 * Guests are clients that reach `bed.kafka` through its `listen()`. Tests own those, and may let them fail, block or pause on purpose. So
 * `idle()` waits for them, but rejects only for one whose failed event stays unhandled. The bed neither closes nor refuses them, and leaves their
 * failures and mistakes to their own `idle()`.
 */
import { SendonceError } from '@sendonce/client';
import { type Admit, type IdleParts, untilIdle, type WatchedClient } from '@sendonce/client/internal';
import { type ErrorCode, fieldOf, testBeds } from '@sendonce/foundation';
import type { MemoryCluster } from '@sendonce/transport-memory';

/** A guest that is busy for longer than this, and is not failing, may be blocked on purpose. */
const patienceMs = 4_000;
/** The wait after that, until the guests have been idle again. A test that calls `idle()` often would otherwise time out. */
const glanceMs = 250;

type Wait = Parameters<typeof untilIdle>[1];

interface Guest {
  readonly client: WatchedClient;
  /** Whether its address and its pool are still open. */
  canWork(): boolean;
  /** Its first failed attempt, from which it may have recovered. */
  failure: { readonly error: unknown } | null;
}

export class Guests {
  readonly #all = new Set<Guest>();
  #hasLostPatience = false;

  /** Makes the clients at this cluster's addresses guests. */
  watch(kafka: MemoryCluster): void {
    const listen = kafka.listen.bind(kafka);
    const watchedListen: typeof listen = async (options) => {
      const address = await listen(options);
      const ports = address.brokers.map((each) => Number(each.split(':').at(-1)));
      let isOpen = true;
      const admit = this.#admitWhile(() => isOpen);
      for (const port of ports) testBeds.byPort.set(port, admit);
      const close = address.close.bind(address);
      return replacing(address, 'close', () => {
        if (isOpen) for (const port of ports) testBeds.byPort.delete(port);
        isOpen = false;
        return close();
      });
    };
    replacing(kafka, 'listen', watchedListen);
  }

  /** A service that was started once stays a guest after a reset. One that a test has left failing or blocked must not hold up the next. */
  reset(): void {
    for (const each of this.#all) if (isFailing(each) || this.#hasLostPatience) this.#all.delete(each);
    this.#hasLostPatience = false;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  /** Waits for the bed's own clients, and for the guests. */
  async untilIdleWith(own: () => IdleParts[], wait: Wait): Promise<void> {
    if (this.#working.length === 0) return untilIdle(own, wait);
    const brief = { ...wait, timeoutMs: Math.min(this.#hasLostPatience ? glanceMs : patienceMs, wait.timeoutMs) };
    try {
      await untilIdle(() => [...own(), ...this.#working.map(idlePartsOf)], brief);
      this.#hasLostPatience = false;
      return;
    } catch (error) {
      if (!isNotIdle(error)) throw error;
    }
    this.#hasLostPatience = true;
    const failing = (): Guest[] => this.#working.filter(isFailing);
    await untilIdle(() => [...own(), ...failing().map(idlePartsOf)], wait).catch(async (error: unknown) => {
      const [guest] = failing();
      if (guest === undefined || !isNotIdle(error)) throw error;
      // The guest has a later failure if its own `idle()` has ended since the first.
      const failure = await Promise.race([guest.client.idleParts().failures.first, guest.failure!]);
      throw new SendonceError(error.message, { code: 'NOT_IDLE', cause: failure.error });
    });
  }

  get #working(): Guest[] {
    return [...this.#all].filter(({ client, canWork }) => canWork() && client.health().state === 'running');
  }

  #admitWhile(isOpen: () => boolean): Admit {
    return async ({ postgres }, start) => {
      const client = await start(null);
      const guest: Guest = { client, canWork: () => isOpen() && !Object(postgres).ending, failure: null };
      void client.idleParts().failures.first.then((failure) => {
        guest.failure = failure;
      });
      this.#all.add(guest);
      return client;
    };
  }
}

/** Whether a failed event still blocks a partition, holds a key or waits in a retry topic. */
function isFailing({ client, failure }: Guest): boolean {
  if (failure === null) return false;
  return client
    .health()
    .consumers.some(
      ({ blocked, partitions }) =>
        blocked.some(({ partition }) => partition !== undefined) ||
        partitions.some(({ state, waitingKeys = [] }) => state === 'waiting' || waitingKeys.length > 0),
    );
}

function idlePartsOf({ client }: Guest): IdleParts {
  const parts = client.idleParts();
  return {
    ...parts,
    // Without a relay, nothing may ever empty the outbox.
    outbox: parts.relay && parts.outbox,
    consumers: () =>
      parts.consumers().filter((each) => each.health().partitions.every(({ state }) => state !== 'paused')),
    failures: { first: new Promise(() => {}), latest: null, forget() {} },
    findings: { checkAfter: (idle) => idle() },
  };
}

const isNotIdle = (error: unknown): error is Error => fieldOf(error, 'code') === ('NOT_IDLE' satisfies ErrorCode);

/** The method is not enumerable, as on the prototype, so that a test's comparisons of the object do not see it. */
function replacing<T extends object, Name extends keyof T>(target: T, name: Name, value: T[Name]): T {
  return Object.defineProperty(target, name, { value, writable: true, configurable: true });
}
