import { type ProtocolTransport, type Runtime, TransportError } from '@sendonce/producer-core/transport';
import { type ConnectionOpener, createKafkaTransport } from '@sendonce/transport-kafka';
import type { ClusterEvent, MemoryCluster } from '@sendonce/transport-memory';
import type { Coverage } from '../coverage.ts';
import type { Violation } from '../evidence.ts';
import type { ProducerPlan, WirePlan } from '../plan.ts';
import { Rng } from '../rng.ts';
import type { SimulatedProcess } from '../simulated-process.ts';
import { ArrivalMonitor } from './arrival-monitor.ts';
import { type Path, SimulatedSocket } from './simulated-socket.ts';

/** A path stands still for no longer. */
const longestStallMs = 2000;

/** Faults after which a request never gets a response, and later ones do. */
const losingResponse: ReadonlySet<ClusterEvent['type']> = new Set(['request-lost', 'reply-lost', 'request-held-back']);

/** What lies between the processes and the cluster: connections in the process, on which Kafka's protocol is spoken. */
export class SimulatedNetwork {
  readonly #cluster: MemoryCluster;
  readonly #runtime: Runtime;
  readonly #plan: WirePlan;
  readonly #rng: Rng;
  readonly #coverage: Coverage;
  /** By their addresses. */
  readonly #brokerIds = new Map<string, number>();
  #areFaultsStopped = false;
  #hasLostResponses = false;

  constructor(cluster: MemoryCluster, brokers: number, runtime: Runtime, plan: WirePlan, coverage: Coverage) {
    this.#coverage = coverage;
    this.#cluster = cluster;
    this.#runtime = runtime;
    this.#plan = plan;
    this.#rng = new Rng(() => runtime.random());
    for (let brokerId = 1; brokerId <= brokers; brokerId++) {
      const { host, port } = cluster.addressOf(brokerId);
      this.#brokerIds.set(`${host}:${port}`, brokerId);
    }
    cluster.onEvent(({ type }) => {
      if (losingResponse.has(type)) this.#hasLostResponses = true;
    });
  }

  /** No path stands still from now on. */
  stopFaults(): void {
    this.#areFaultsStopped = true;
  }

  /** The transport that ships, inside its process: the process's freezing and its end are the transport's too. */
  transport(
    process: SimulatedProcess,
    { requestTimeoutMs }: Pick<ProducerPlan, 'requestTimeoutMs'>,
    report: (violation: Violation) => void,
  ): ProtocolTransport {
    const monitor = new ArrivalMonitor(report, () => this.#hasLostResponses);
    const transport = createKafkaTransport({
      brokers: [...this.#brokerIds.keys()],
      connectionOpener: this.#opener(process, monitor),
      connectionTimeoutMs: requestTimeoutMs,
      authenticationTimeoutMs: 1,
      requestTimeoutMs,
      runtime: process.runtime,
    });
    return monitor.wrap(transport);
  }

  get #path(): Path {
    const { latencyMaxMs, cuts, stalls } = this.#plan;
    const rng = this.#rng;
    return {
      runtime: this.#runtime,
      delayMs: () => {
        if (this.#areFaultsStopped || !rng.chance(stalls)) return rng.int(0, latencyMaxMs);
        this.#coverage.add('wire: a path stood still');
        return rng.scale(50, longestStallMs);
      },
      cut: (bytes) => {
        if (!rng.chance(cuts)) return bytes;
        this.#coverage.add('wire: bytes arrived cut');
        return rng.int(1, bytes);
      },
    };
  }

  #opener(process: SimulatedProcess, monitor: ArrivalMonitor): ConnectionOpener {
    return {
      open: ({ host, port }, signal) =>
        new Promise((resolve, reject) => {
          const brokerId = this.#brokerIds.get(`${host}:${port}`)!;
          const response = (): void => {
            if (signal.aborted) {
              reject(signal.reason);
              return;
            }
            if (this.#cluster.broker(brokerId).state === 'killed') {
              this.#coverage.add('wire: connection refused');
              reject(new TransportError(`Broker ${brokerId} refused the connection.`, { sent: 'no' }));
              return;
            }
            const [socket, atBroker] = SimulatedSocket.pair(this.#path, (what) => process.deliver(what));
            const readers = monitor.at({ brokerId, isGivenUp: () => socket.destroyed });
            atBroker.on('data', readers.atBroker);
            this.#cluster.serve(brokerId, atBroker);
            resolve({
              socket: socket.asSocket,
              tcpSocket: socket.asSocket,
              onData: (listener) => socket.on('data', readers.atClient).on('data', listener),
              sessionLifetimeMs: this.#plan.sessionLifetimeMs,
            });
          };
          this.#runtime.schedule(this.#path.delayMs(), () => process.deliver(response));
        }),
    };
  }
}
