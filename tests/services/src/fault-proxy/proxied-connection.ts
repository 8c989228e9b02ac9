import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { TLSSocket, type TlsOptions } from 'node:tls';
import type { Direction, FaultPlan, PlannedFault } from './faults.ts';
import { FrameSplitter } from './frame-splitter.ts';

const tricklePieces = 8;
/** What is taken from a client on a path that stands still; the rest stays with its system. */
const stalledBytesMax = 16_384;

export interface ProxiedWay {
  readonly brokerId: number;
  readonly broker: { readonly host: string; readonly port: number };
  /** What the client speaks on TCP, if anything. */
  readonly tls: TlsOptions | undefined;
}

/** During a shutdown, Node's reset fails and leaves the handle open, so that the process spins for ever at its exit. */
function reset(socket: Socket): void {
  if (socket.writableEnded && !socket.writableFinished) socket.destroy();
  else socket.resetAndDestroy();
}

/** One client's connection and the proxy's own to the broker; frames pass one by one, in order, faults applied. */
export class ProxiedConnection {
  readonly brokerId: number;
  readonly #clientTcp: Socket;
  readonly #client: Socket;
  readonly #broker: Socket;
  readonly #plan: FaultPlan;
  readonly #apiKeyByCorrelationId = new Map<number, number>();
  readonly #muted = { request: false, reply: false };
  readonly #frames = { request: 0, reply: 0 };
  /** Requests that were read and not yet passed on. */
  #waitingRequests = 0;
  /** While the path stands still. */
  #stall: { readonly over: PromiseWithResolvers<void>; bytes: number } | null = null;
  #wasStalled = false;
  #isClientGone = false;
  #isOver = false;

  constructor(clientTcp: Socket, { brokerId, broker, tls }: ProxiedWay, plan: FaultPlan, onOver: () => void) {
    const client = tls ? new TLSSocket(clientTcp, { isServer: true, ...tls }) : clientTcp;
    this.#clientTcp = clientTcp;
    this.brokerId = brokerId;
    this.#client = client;
    this.#plan = plan;
    this.#broker = connect({ ...broker, noDelay: true });
    clientTcp.setNoDelay(true);
    const over = () => {
      if (this.#isOver) return;
      this.#isOver = true;
      client.destroy();
      this.#broker.destroy();
      onOver();
    };
    const clientGone = () => {
      if (this.#isClientGone) return;
      this.#isClientGone = true;
      if (!this.#wasStalled) return over();
      // What comes late must reach the broker, which ends its side when it has worked on everything.
      client.destroy();
      void requests.passed().then(() => this.#broker.end());
    };
    for (const event of ['error', 'close']) {
      this.#broker.on(event, over);
      clientTcp.on(event, clientGone);
      client.on(event, clientGone);
    }
    const requests = this.#pump(client, this.#broker, 'request');
    this.#pump(this.#broker, client, 'reply');
  }

  /** Both sides see the connection reset. */
  reset(): void {
    reset(this.#clientTcp);
    reset(this.#broker);
  }

  /** Passes no more requests on, and soon takes none. They arrive after {@link resume}, although the client may have given up. */
  stall(): void {
    this.#wasStalled = true;
    this.#stall ??= { over: Promise.withResolvers(), bytes: 0 };
  }

  resume(): void {
    this.#stall?.over.resolve();
    this.#stall = null;
    this.#client.resume();
  }

  /** Requests that were not passed on yet, and that the client has given up. */
  get abandonedRequests(): number {
    return this.#isClientGone && !this.#isOver ? this.#waitingRequests : 0;
  }

  #pump(from: Socket, to: Socket, direction: Direction): { passed(): Promise<void> } {
    const splitter = new FrameSplitter();
    let queue: Promise<void> = Promise.resolve();
    from.on('data', (chunk: Buffer) => {
      if (this.#muted[direction]) return;
      for (const frame of splitter.push(chunk)) {
        if (direction === 'request') this.#waitingRequests++;
        queue = queue.then(() => this.#pass(frame, to, direction));
      }
      if (direction === 'request' && this.#stall !== null) {
        this.#stall.bytes += chunk.length;
        if (this.#stall.bytes > stalledBytesMax) from.pause();
      }
    });
    from.on('end', () => void queue.then(() => to.end()));
    return { passed: () => queue };
  }

  async #pass(frame: Buffer, to: Socket, direction: Direction): Promise<void> {
    if (direction === 'request') {
      await this.#stall?.over.promise;
      this.#waitingRequests--;
    }
    if (this.#muted[direction] || this.#isOver) return;
    const nth = ++this.#frames[direction];
    const fault = this.#plan.next(direction, this.brokerId, this.#apiKeyOf(frame, direction), nth);
    if (fault) await this.#passWithFault(fault, frame, to, direction);
    else to.write(frame);
  }

  async #passWithFault(
    { kind, ms, waitForRelease }: PlannedFault,
    frame: Buffer,
    to: Socket,
    direction: Direction,
  ): Promise<void> {
    switch (kind) {
      case 'lose-request':
      case 'lose-reply':
        this.#muted[direction] = true;
        return;
      case 'reset-in-request':
      case 'reset-in-reply':
        await flushed(to, frame.subarray(0, Math.ceil(frame.length / 2)));
        this.reset();
        return;
      case 'reset-after-request':
        await flushed(to, frame);
        reset(this.#clientTcp);
        // The broker must have the time to read what it got: a reset would throw it away.
        this.#broker.end();
        return;
      case 'delay-request':
      case 'delay-reply':
        await sleep(ms);
        if (!this.#isOver) to.write(frame);
        return;
      case 'hold-reply':
        await waitForRelease?.();
        if (!this.#isOver) to.write(frame);
        return;
      case 'trickle-reply': {
        const piece = Math.ceil(frame.length / tricklePieces);
        for (let at = 0; at < frame.length && !this.#isOver; at += piece) {
          await flushed(to, frame.subarray(at, at + piece));
          await sleep(ms / tricklePieces);
        }
        return;
      }
    }
  }

  #apiKeyOf(frame: Buffer, direction: Direction): number {
    if (direction === 'request') {
      const apiKey = frame.readInt16BE(4);
      this.#apiKeyByCorrelationId.set(frame.readInt32BE(8), apiKey);
      return apiKey;
    }
    const correlationId = frame.readInt32BE(4);
    const apiKey = this.#apiKeyByCorrelationId.get(correlationId) ?? -1;
    this.#apiKeyByCorrelationId.delete(correlationId);
    return apiKey;
  }
}

function flushed(socket: Socket, bytes: Buffer): Promise<void> {
  return new Promise((resolve) => {
    socket.write(bytes, () => resolve());
  });
}
