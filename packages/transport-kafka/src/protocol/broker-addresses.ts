import { type Api, fetch, findCoordinator, MalformedMessageError, metadata, produce } from '@sendonce/kafka-protocol';
import type { BrokerMetadata } from '@sendonce/kafka-protocol/transport';

/** A broker endpoint as it appears in responses. */
interface Node {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
}

type BodyOf<A> = A extends { decodeResponse(...args: never): { readonly body: infer Body } } ? Body : never;

/** Far above the largest clusters. Bounds the addresses that a response can make the client connect to. */
export const maxBrokers = 10_000;
/** Host names in any script, IPv4 and IPv6. Nothing else may reach a DNS lookup, an error or a log. */
const hostPattern = /^[\p{L}\p{M}\p{N}_.:%-]{1,255}$/u;
const maxPort = 65_535;

const isAddress = ({ host, port }: Node) => hostPattern.test(host) && port >= 1 && port <= maxPort;
const brokerOf = ({ nodeId, host, port }: Node): BrokerMetadata => ({ brokerId: nodeId, host, port });

/**
 * Validates a cluster's broker list.
 * @throws {MalformedMessageError} if it is too long or an address is invalid.
 */
export function clusterBrokers(nodes: readonly Node[]): BrokerMetadata[] {
  if (nodes.length > maxBrokers)
    throw new MalformedMessageError(`the response lists ${nodes.length} brokers, the limit is ${maxBrokers}`);
  const wrong = nodes.find((node) => !isAddress(node));
  if (wrong !== undefined) throw new MalformedMessageError(`broker ${wrong.nodeId} has an invalid address`);
  return nodes.map(brokerOf);
}

/** The broker endpoints in any response, including leader hints (KIP-951). */
export function brokersIn(api: Api, body: unknown): readonly BrokerMetadata[] {
  return nodesIn(api, body)
    .filter((node) => node.nodeId >= 0 && isAddress(node))
    .map(brokerOf);
}

function nodesIn(api: Api, body: unknown): readonly Node[] {
  switch (api.key) {
    case metadata.key:
      return (body as BodyOf<typeof metadata>).brokers;
    case findCoordinator.key: {
      const response = body as BodyOf<typeof findCoordinator>;
      return [response, ...response.coordinators];
    }
    case produce.key:
    case fetch.key:
      return (body as BodyOf<typeof produce | typeof fetch>).nodeEndpoints;
    default:
      return [];
  }
}
