import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

/** Adds a round trip time to each broker's connections. Unlike the fault proxy's delays, pipelined requests wait concurrently. */
export class DelayingProxy implements Disposable {
  roundTripMs = 0;
  readonly #servers: Server[] = [];
  #brokerPorts: readonly number[] = [];

  static async start(brokers: number): Promise<DelayingProxy> {
    const proxy = new DelayingProxy();
    for (let index = 0; index < brokers; index++) {
      const server = createServer({ noDelay: true }, (client) => proxy.#relay(client, index));
      await once(server.listen(0, '127.0.0.1'), 'listening');
      proxy.#servers.push(server);
    }
    return proxy;
  }

  get ports(): number[] {
    return this.#servers.map((server) => (server.address() as AddressInfo).port);
  }

  get bootstrap(): string[] {
    return this.ports.map((port) => `127.0.0.1:${port}`);
  }

  leadTo(brokerPorts: readonly number[]): void {
    this.#brokerPorts = brokerPorts;
  }

  /** Responses bear the whole delay: one timer is more exact than two. */
  #relay(client: Socket, index: number): void {
    const broker = connect({ host: '127.0.0.1', port: this.#brokerPorts[index]!, noDelay: true });
    client.pipe(broker).on('data', (chunk: Buffer) => {
      if (this.roundTripMs === 0) client.write(chunk);
      else setTimeout(() => client.write(chunk), this.roundTripMs);
    });
    client.on('error', () => {}).on('close', () => broker.destroy());
    broker.on('error', () => {}).on('close', () => client.destroy());
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
  }
}
