import { type Link, startTcpProxy, type TcpProxy } from '@sendonce/test-services/tcp-proxy';

/** Adds a round trip time to each broker's connections. Unlike the fault proxy's delays, pipelined requests wait concurrently. */
export class DelayingProxy implements Disposable {
  roundTripMs = 0;
  /** The most bytes that a connection has on their way, as under a broker's `socket.send.buffer.bytes`. */
  windowBytes: number = Number.POSITIVE_INFINITY;
  readonly #proxies: TcpProxy[] = [];
  #brokerPorts: readonly number[] = [];

  static async start(brokers: number): Promise<DelayingProxy> {
    const proxy = new DelayingProxy();
    const onLink = (link: Link): void => proxy.#delayResponses(link);
    for (let index = 0; index < brokers; index++)
      proxy.#proxies.push(await startTcpProxy(() => proxy.#brokerPorts[index]!, { onLink }));
    return proxy;
  }

  get ports(): number[] {
    return this.#proxies.map(({ port }) => port);
  }

  get bootstrap(): string[] {
    return this.#proxies.map(({ address }) => address);
  }

  leadTo(brokerPorts: readonly number[]): void {
    this.#brokerPorts = brokerPorts;
  }

  /** Responses bear the whole delay: one timer is more exact than two. */
  #delayResponses(link: Link): void {
    let delayedBytes = 0;
    const arrive = (chunk: Buffer): void => {
      link.client.write(chunk);
      delayedBytes -= chunk.length;
      if (delayedBytes < this.windowBytes) link.server.resume();
    };
    link.onResponse = (chunk) => {
      delayedBytes += chunk.length;
      if (delayedBytes >= this.windowBytes) link.server.pause();
      if (this.roundTripMs === 0) arrive(chunk);
      else setTimeout(arrive, this.roundTripMs, chunk);
    };
  }

  [Symbol.dispose](): void {
    for (const proxy of this.#proxies) void proxy.close();
  }
}
