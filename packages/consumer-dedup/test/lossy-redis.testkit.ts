import { type Link, startTcpProxy } from '@sendonce/test-services/tcp-proxy';

export interface LossyRedis extends AsyncDisposable {
  readonly port: number;
  /** How many connections were cut. */
  readonly cuts: number;
  /** Cuts the connection at the `nth` script call from now: before Redis gets it, or instead of delivering its response. */
  cutAt(nth: number, lost: 'request' | 'response'): void;
}

/** A proxy to a Redis on loopback. */
export async function startLossyRedis(redisPort: number): Promise<LossyRedis> {
  let [cuts, callsLeft, lost] = [0, 0, 'response'];
  const onLink = (link: Link): void => {
    let losesResponse = false;
    const cut = (): void => {
      cuts++;
      link.cut();
    };
    link.onRequest = (bytes) => {
      const isChosen = bytes.includes('evalsha') && --callsLeft === 0;
      losesResponse ||= isChosen;
      if (isChosen && lost === 'request') cut();
      else link.server.write(bytes);
    };
    link.onResponse = (bytes) => (losesResponse ? cut() : link.client.write(bytes));
  };
  const proxy = await startTcpProxy(redisPort, { onLink });
  return {
    port: proxy.port,
    get cuts() {
      return cuts;
    },
    cutAt(nth, what) {
      [callsLeft, lost] = [nth, what];
    },
    [Symbol.asyncDispose]: proxy.close,
  };
}
