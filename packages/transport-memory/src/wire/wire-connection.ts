import { FrameSplitter, MalformedMessageError } from '@sendonce/kafka-protocol';
import type { Broker } from '../broker/broker.ts';
import { ClientConnection, type ClientConnectionOptions } from '../broker/client-connection.ts';
import { type ClusterReply, isSilent } from '../broker/requests.ts';
import { IdleLimit } from './idle-limit.ts';
import type { WireContext } from './served/served-api.ts';
import type { MemoryHolder, SharedMemory } from './shared-memory.ts';
import { understand } from './understand.ts';

/** Kafka's own limit (`socket.request.max.bytes`). */
const requestBytesMax = 100 * 1024 * 1024;
/** Unanswered requests, and their bytes, after which no more is read. Clients have far fewer under way; the rest waits in the socket. */
const requestsMax = 100;
const readAheadBytesMax = 8 * 1024 * 1024;
/** Kafka's own limit (`connections.max.idle.ms`). */
const idleMsMax = 10 * 60_000;
/** The client decides how long it waits. */
const noTimeLimit = Number.POSITIVE_INFINITY;

export type WireConnectionOptions = Omit<ClientConnectionOptions, 'connectTimeoutMs' | 'silentEnds' | 'onClosed'> & {
  readonly context: WireContext;
  readonly memory: SharedMemory;
};

/** What is used of Node's `Socket`. */
export interface WireSocket {
  readonly destroyed: boolean;
  readonly writableNeedDrain: boolean;
  readonly writableLength: number;
  on(event: 'data', listener: (chunk: Buffer) => void): unknown;
  on(event: 'drain' | 'error' | 'close', listener: () => void): unknown;
  pause(): unknown;
  resume(): unknown;
  cork(): void;
  uncork(): void;
  write(bytes: Uint8Array): unknown;
  destroy(): unknown;
  resetAndDestroy(): unknown;
}

/**
 * A client's socket at a broker. It is the way between them, as a proxy is: each request goes on by a {@link ClientConnection}, so that
 * everything that can go wrong there goes wrong here.
 */
export class WireConnection implements MemoryHolder {
  readonly #socket: WireSocket;
  readonly #broker: Broker;
  readonly #options: WireConnectionOptions;
  readonly #connection: ClientConnection;
  readonly #frames = new FrameSplitter(requestBytesMax, (bytes) => this.#options.memory.ready.take(bytes));
  readonly #idleLimit: IdleLimit;
  /** The first bytes of all. */
  #greeting: Buffer | null = null;
  /** Requests that were passed on and are not done with, oldest first. */
  readonly #unanswered: { readonly bytes: number }[] = [];
  #unansweredBytes = 0;

  constructor(socket: WireSocket, broker: Broker, options: WireConnectionOptions) {
    this.#socket = socket;
    this.#broker = broker;
    this.#options = options;
    this.#connection = new ClientConnection(broker, {
      ...options,
      connectTimeoutMs: noTimeLimit,
      silentEnds: 'when-done',
      // Node can't reset what is encrypted: there the connection ends.
      onClosed: (_, ending) =>
        ending === 'end' || 'encrypted' in socket ? socket.destroy() : socket.resetAndDestroy(),
    });
    this.#idleLimit = new IdleLimit({
      runtime: options.runtime,
      limitMs: idleMsMax,
      isBusy: () => this.#unanswered.length > 0,
      onIdle: () => this.#expire(),
    });
    socket.on('data', (chunk: Buffer) => {
      this.#idleLimit.touch();
      this.#greeting ??= Buffer.from(chunk.subarray(0, greetingBytes));
      this.#frames.push(chunk);
      this.#read();
      options.memory.look(this);
    });
    socket.on('drain', () => {
      this.#idleLimit.touch();
      this.#read();
      options.memory.look(this);
    });
    // A client that breaks the connection is no error of ours; `close` follows.
    socket.on('error', () => {});
    // What it wrote before it left is still worked on, and may have arrived in this very turn.
    socket.on('close', () => {
      options.memory.forget(this);
      this.#idleLimit.stop();
      options.runtime.endOfTurn(() => this.#connection.close('the client left', 'CLOSED'));
    });
  }

  /** Requests that are here in part or unanswered, and answers that the client has not read. */
  get heldBytes(): number {
    return this.#frames.bufferedBytes + this.#unansweredBytes + this.#socket.writableLength;
  }

  /** Ends the connection, and says why. */
  refuse(reason: string): void {
    this.#options.events.record({ type: 'connection-refused', brokerId: this.#broker.brokerId, reason });
    this.#socket.destroy();
  }

  #expire(): void {
    if (this.#socket.writableLength > 0) this.refuse(`its answers were left unread for ${idleMsMax} ms`);
    else if (this.#frames.isWithinFrame) this.refuse(`half a request came, and nothing more for ${idleMsMax} ms`);
    else {
      const { brokerId } = this.#broker;
      this.#options.events.record({ type: 'connection-expired', brokerId, idleMs: idleMsMax });
      this.#socket.destroy();
    }
  }

  /** Passes on whole requests, as long as the client takes its answers. */
  #read(): void {
    try {
      while (!this.#isFull && !this.#socket.destroyed) {
        const frame = this.#frames.next();
        if (frame === null) {
          this.#socket.resume();
          return;
        }
        this.#pass(frame);
      }
      this.#socket.pause();
    } catch (error) {
      if (!(error instanceof MalformedMessageError)) throw error;
      this.refuse(`${error.message}${speakerOf(this.#greeting!)}`);
    }
  }

  get #isFull(): boolean {
    const { length } = this.#unanswered;
    return length >= requestsMax || this.#unansweredBytes >= readAheadBytesMax || this.#socket.writableNeedDrain;
  }

  #pass(frame: Buffer): void {
    const { request, encode } = understand(frame, this.#options.context);
    const unanswered = { bytes: frame.length };
    this.#unanswered.push(unanswered);
    this.#unansweredBytes += frame.length;
    const answer = (reply: ClusterReply): void => {
      this.#done(unanswered, isSilent(request));
      try {
        this.#write(encode(reply) ?? []);
      } catch (error) {
        // An answer repeats what was asked, and may have no room for it.
        if (!(error instanceof RangeError)) throw error;
        this.refuse(`its request can't be answered: ${error.message}`);
      }
      this.#read();
      if (this.#unanswered.length === 0) this.#options.memory.ready.expect(unanswered.bytes);
    };
    // When it rejects, the connection has ended, and the client sees it.
    this.#connection.send(request, noTimeLimit, answer, () => {});
  }

  /** Answers come in order, so that one before it was lost. The end of a request that wants none says nothing of the others. */
  #done(unanswered: { readonly bytes: number }, isAlone: boolean): void {
    const index = this.#unanswered.indexOf(unanswered);
    if (index < 0) return;
    const settled = isAlone ? this.#unanswered.splice(index, 1) : this.#unanswered.splice(0, index + 1);
    for (const { bytes } of settled) this.#unansweredBytes -= bytes;
  }

  #write(pieces: readonly Uint8Array[]): void {
    if (this.#socket.destroyed) return;
    this.#idleLimit.touch();
    this.#socket.cork();
    for (const piece of pieces) this.#socket.write(piece);
    this.#socket.uncork();
    this.#options.memory.look(this);
  }
}

const greetingBytes = 8;

/** Says what it is that speaks, where it is no client of Kafka's. */
function speakerOf(greeting: Buffer): string {
  if (greeting[0] === 0x16 && greeting[1] === 3) return ': it speaks TLS, and this port does not';
  return /^[A-Z]{3,7} /.test(greeting.toString('latin1')) ? ': it speaks HTTP, as a web browser does' : '';
}
