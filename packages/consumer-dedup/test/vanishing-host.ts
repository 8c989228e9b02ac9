import { type Link, startTcpProxy } from '@sendonce/test-services/tcp-proxy';

/** What a consumer's host is to the services it talks to: where its connections come from. */
export interface VanishingHost extends AsyncDisposable {
  /** One on loopback for each of the ports it was given; leads there. */
  readonly ports: readonly number[];
  /** From now on nothing passes, either way, and nothing is closed: nobody notices that the host is gone. */
  vanish(): void;
}

export async function startVanishingHost(servicePorts: readonly number[]): Promise<VanishingHost> {
  let isThere = true;
  const onLink = (link: Link) => isThere || link.silence();
  const proxies = await Promise.all(servicePorts.map((port) => startTcpProxy(port, { onLink })));
  return {
    ports: proxies.map(({ port }) => port),
    vanish() {
      isThere = false;
      for (const link of proxies.flatMap(({ links }) => links)) link.silence();
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(proxies.map((proxy) => proxy.close()));
    },
  };
}
