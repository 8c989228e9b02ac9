// What lets the demo crash parts of itself without ending its process. A real service needs none of it.

import type { Client, TransportSource } from '@sendonce/client';
import { type ProtocolTransport, TransportError } from '@sendonce/producer-core/transport';

/** Connections on which a group's offset commits can be dropped. Its member still leaves, so nobody waits for a session timeout. */
export class CommitGate implements TransportSource {
  readonly blockedGroups = new Set<string>();
  readonly #kafka: TransportSource;

  constructor(kafka: TransportSource) {
    this.#kafka = kafka;
  }

  transport(): ProtocolTransport {
    const transport = this.#kafka.transport();
    const request = transport.request.bind(transport);
    transport.request = (brokerId, api, body, options) =>
      api.name === 'OffsetCommit' && this.blockedGroups.has((body as { readonly groupId: string }).groupId)
        ? Promise.reject(new TransportError('The consumer crashed before it could commit.', { sent: 'no' }))
        : request(brokerId, api, body, options);
    return transport;
  }
}

/** Lets running handlers finish, so that the notifier need not wait for their leases to expire. */
const restartDrainMs = 3_000;

/** The process's client, which can be replaced as if the process had died. */
export class RestartableClient {
  /** Closed during a restart. */
  current: Client;
  readonly #connect: () => Promise<Client>;
  #restarting: Promise<unknown> = Promise.resolve();

  constructor(first: Client, connect: () => Promise<Client>) {
    this.current = first;
    this.#connect = connect;
  }

  /** Waits for a restart that is under way. */
  async running(): Promise<Client> {
    await this.#restarting;
    return this.current;
  }

  readonly transaction: Client['transaction'] = async (work) => (await this.running()).transaction(work);

  /** Sends in flight are cut off, so their rows stay in the outbox. The new client has a new producer id, and no consumers yet. */
  restart(): Promise<void> {
    const restarting = this.running().then(async (old) => {
      await Promise.all([old.relay?.close({ timeoutMs: 0 }), old.producer.close({ timeoutMs: 0 })]);
      await old.close({ timeoutMs: restartDrainMs });
      this.current = await this.#connect();
    });
    this.#restarting = restarting.catch(() => {});
    return restarting;
  }

  async close(): Promise<void> {
    await (await this.running()).close();
  }
}
