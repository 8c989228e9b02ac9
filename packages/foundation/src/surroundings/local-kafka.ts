import { isLoopback } from './loopback.ts';

interface Cluster {
  readonly clusterId?: string | undefined;
  readonly brokers: readonly { readonly host: string }[];
}

/** Whether a cluster's metadata shows that only this machine can use it: it is in memory, or every broker is advertised on loopback. */
export function isLocalKafka({ clusterId, brokers }: Cluster): boolean {
  if (clusterId?.startsWith('memory-')) return true;
  return brokers.length > 0 && brokers.every(({ host }) => isLoopback(host));
}
