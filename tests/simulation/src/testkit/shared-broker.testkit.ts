import { createProducer, type Producer, type ProducerOptions } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { createKafkaTransport, type KafkaTransportOptions, type SocketFactory } from '@sendonce/transport-kafka';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { SimulatedSocket } from '../wire/simulated-socket.ts';

/** One broker on virtual time. A single network thread serves its clients' bytes in the order of their arrival. */
export class SharedBroker {
  readonly runtime = createSimulatedRuntime({ seed: 1 });
  readonly cluster = createMemoryCluster({ brokers: 1, topics: { payments: {} }, runtime: this.runtime });
  /** How long the thread works on each new connection, as for TLS and a login. It serves nothing else meanwhile. */
  loginMs = 0;
  lookupMs = 0;
  /** How long the address takes to accept a TCP connection. With `Infinity`, it drops the packets. */
  acceptMs = 0;
  /** How long the socket factory's own TLS handshake or tunnel takes after that. */
  factoryMs = 0;
  /** A connection that has been idle for this long loses all further bytes, as at a load balancer. */
  idleLimitMs = Number.POSITIVE_INFINITY;
  /** The client's end of every connection that was accepted. */
  readonly accepted: SimulatedSocket[] = [];
  #thread = Promise.resolve();

  transport(options: Partial<KafkaTransportOptions> = {}): ProtocolTransport {
    const { runtime, socketFactory } = this;
    return createKafkaTransport({ brokers: this.address, socketFactory, runtime, ...options });
  }

  get address(): string {
    const { host, port } = this.cluster.addressOf(1);
    return `${host}:${port}`;
  }

  /** Returns a producer that has opened its connections. */
  async producer(options: Partial<ProducerOptions> = {}): Promise<Producer> {
    const { runtime } = this;
    const creating = createProducer({ transport: this.transport(), runtime, logger: () => {}, ...options });
    const producer = await runtime.runUntilSettled(creating);
    await runtime.runUntilSettled(producer.send(payment));
    return producer;
  }

  async secondsOf(work: Promise<unknown>): Promise<number> {
    const startedMs = this.runtime.monotonicMs();
    await this.runtime.runUntilSettled(work);
    return Math.floor((this.runtime.monotonicMs() - startedMs) / 1_000);
  }

  async resetConnections(): Promise<void> {
    for (const socket of this.accepted.splice(0)) socket.onReset();
    await this.runtime.advance(1);
  }

  readonly socketFactory: SocketFactory = ({ onConnect }) => {
    const [socket, fromClient] = this.#pair();
    fromClient.on('error', () => {});
    void this.#connect(socket, fromClient, onConnect);
    return Object.assign(socket.asSocket, { setNoDelay: () => {} });
  };

  async #connect(socket: SimulatedSocket, fromClient: SimulatedSocket, onConnect: () => void): Promise<void> {
    await this.#pause(this.lookupMs);
    socket.emit('connectionAttempt');
    if (this.acceptMs === Number.POSITIVE_INFINITY) return;
    await this.#pause(this.acceptMs);
    if (socket.destroyed) return;
    this.accepted.push(socket);
    this.#serve(fromClient);
    socket.emit('connect');
    await this.#pause(this.factoryMs);
    onConnect();
  }

  #serve(client: SimulatedSocket): void {
    const [broker, atBroker] = this.#pair();
    let costMs = this.loginMs;
    let usedAtMs = this.runtime.monotonicMs();
    client.on('data', (chunk: Buffer) => {
      if (this.runtime.monotonicMs() - usedAtMs >= this.idleLimitMs) return;
      usedAtMs = this.runtime.monotonicMs();
      this.#thread = this.#thread.then(async () => {
        if (client.destroyed) return;
        if (costMs > 0) await this.#pause(costMs);
        costMs = 0;
        broker.write(chunk);
      });
    });
    broker.on('data', (chunk: Buffer) => client.write(chunk));
    client.on('close', () => broker.resetAndDestroy());
    broker.on('error', () => {}).on('close', () => client.destroy());
    this.cluster.serve(1, atBroker);
  }

  #pair(): readonly [SimulatedSocket, SimulatedSocket] {
    return SimulatedSocket.pair({ runtime: this.runtime, delayMs: () => 0, cut: (bytes) => bytes }, (what) => what());
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.runtime.schedule(ms, resolve));
  }
}

export const payment = { topic: 'payments', value: '20.00 EUR' };
