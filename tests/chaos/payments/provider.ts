import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

export type Operation = 'charge' | 'broken charge' | 'mail';

export interface ProviderRequest {
  readonly operation: Operation;
  readonly payment: string;
  readonly idempotencyKey: string;
  /** Of the charge or mail. It is that of an earlier request if the key was honoured. */
  readonly id: string;
}

/** A provider of charges and mail, on loopback. A request takes effect when it arrives, and its response may take a while. */
export class Provider {
  readonly requests: ProviderRequest[] = [];
  /** For charges; mail never does. */
  honoursKeys = false;
  isSlow = false;
  readonly #idsByKey = new Map<string, string>();
  readonly #server = createServer(async (request, response) => {
    const given = (await json(request).catch(() => null)) as Omit<ProviderRequest, 'id'> | null;
    if (given === null) return;
    const earlier = this.honoursKeys && given.operation !== 'mail' && this.#idsByKey.get(given.idempotencyKey);
    const id = earlier || randomUUID();
    this.#idsByKey.set(given.idempotencyKey, id);
    this.requests.push({ ...given, id });
    await sleep(this.isSlow ? 2_000 : 20);
    response.end(id);
  });

  /** Resolves to its URL. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections();
  }
}
