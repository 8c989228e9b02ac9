import type { LookupAddress } from 'node:dns';

// Node passes over an IP address that refuses a connection, but not over one that accepts it and then fails, as a proxy in front of a dead
// broker does. So the addresses that a failed setup has tried go last the next time, much as in Java's client. None is left out.
//
// Those that Node passed over go last too. It alternates between IPv4 and IPv6, and would otherwise reach the failed address second again.
//
// Node gives each address but the last only a fraction of a second to accept. On a slow link, a new order can thus fail where the order of
// DNS works. So an order that has worked is kept, and one in which no address has accepted is dropped.

const maxNames = 1_000;
const maxFailedPerName = 100;

/** One setup of a connection to a name. */
export interface AddressChoice {
  /** Sorts the name's addresses, or is `null` while none has failed. */
  readonly order: ((addresses: readonly LookupAddress[]) => LookupAddress[]) | null;
  tried(ip: string): void;
  /** The last address that was tried has accepted the TCP connection. */
  accepted(): void;
  /** The last address that was tried leads to a broker that responds. */
  worked(): void;
  failed(): void;
}

interface History {
  /** The latest failure is last. */
  failed: readonly string[];
  successes: number;
}

/** Remembers which IP addresses of each `host:port` have failed. */
export class AddressRotation {
  /** The name that was used last is last. */
  readonly #histories = new Map<string, History>();

  begin(name: string): AddressChoice {
    const history = this.#historyOf(name);
    const successesBefore = history.successes;
    const tried: string[] = [];
    let isAccepted = false;
    const rank = ({ address }: LookupAddress): number => history.failed.indexOf(address);
    return {
      order: history.failed.length === 0 ? null : (addresses) => addresses.toSorted((a, b) => rank(a) - rank(b)),
      tried: (ip) => void tried.push(ip),
      accepted: () => {
        isAccepted = true;
      },
      worked: () => {
        history.successes++;
        if (history.failed.every((ip) => ip === tried.at(-1))) history.failed = [];
      },
      failed: () => {
        // A setup is also abandoned when another one has been faster.
        if (history.successes > successesBefore) return;
        const others = history.failed.filter((ip) => !tried.includes(ip));
        history.failed = !isAccepted && tried.length > 1 ? [] : [...others, ...tried].slice(-maxFailedPerName);
      },
    };
  }

  #historyOf(name: string): History {
    const history = this.#histories.get(name) ?? { failed: [], successes: 0 };
    this.#histories.delete(name);
    this.#histories.set(name, history);
    if (this.#histories.size > maxNames) this.#histories.delete(this.#histories.keys().next().value!);
    return history;
  }
}
