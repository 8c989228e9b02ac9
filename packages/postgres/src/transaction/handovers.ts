import type { Results } from '../model/statement.ts';
import type { Connection } from '../session/connection.ts';

/** A transaction that the request of the previous COMMIT has begun. */
export interface Begun<Client> {
  readonly connection: Connection<Client>;
  readonly results: Results;
}

/** How long one waits for its message. */
const handoverMs = 5;

/** Transactions that were begun in advance. Each goes only to a caller who would have begun it in the same way. */
export class Handovers<Client> {
  readonly #offered: { readonly id: string; readonly begun: Begun<Client>; readonly expiry: NodeJS.Timeout }[] = [];

  offer(id: string, begun: Begun<Client>): void {
    const expiry = setTimeout(() => void this.take(id)?.connection.rollback(), handoverMs);
    this.#offered.push({ id, begun, expiry });
  }

  take(id: string): Begun<Client> | null {
    const index = this.#offered.findIndex((each) => each.id === id);
    if (index < 0) return null;
    const { begun, expiry } = this.#offered.splice(index, 1)[0]!;
    // Unreferenced, Node keeps its list for this delay instead of rebuilding it for each message.
    clearTimeout(expiry.unref());
    if (begun.connection.outage === null) return begun;
    begun.connection.release(true);
    return null;
  }
}
