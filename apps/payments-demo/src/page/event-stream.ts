import type { ServerResponse } from 'node:http';

export interface EventStreamOptions {
  /** Everything, as one line of JSON: for a client that has just come, or missed something. */
  readonly whole: () => string;
  /** What is new since it was asked last, as one line of JSON. */
  readonly updates: () => string;
  /** Calls back whenever there may be updates. Returns how to stop. */
  readonly onChange: (listener: () => void) => () => void;
  /** Updates are sent at most this often. */
  readonly everyMs?: number;
  readonly clientsMax?: number;
  readonly heartbeatMs?: number;
  /** A client that has not taken what it was sent for so long is cut off. */
  readonly waitMaxMs?: number;
}

/**
 * Sends everything by server-sent events, and then what is new. For each client there is at most one message on its way: one that is slow
 * misses some, and gets everything once more.
 */
export class EventStream {
  readonly #options: Required<EventStreamOptions>;
  readonly #clients = new Set<Client>();
  readonly #stop: () => void;
  #timer: NodeJS.Timeout | null = null;
  #heartbeat: NodeJS.Timeout | null = null;
  #sentAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: EventStreamOptions) {
    this.#options = { everyMs: 150, clientsMax: 16, heartbeatMs: 15_000, waitMaxMs: 30_000, ...options };
    this.#stop = options.onChange(() => this.#changed());
  }

  get clients(): number {
    return this.#clients.size;
  }

  /** False when there are too many. */
  add(response: ServerResponse): boolean {
    if (this.#clients.size >= this.#options.clientsMax) return false;
    response.writeHead(200, { 'content-type': 'text/event-stream', connection: 'keep-alive' });
    response.write('retry: 1000\n\n');
    const { waitMaxMs, whole } = this.#options;
    const client = new Client(
      response,
      waitMaxMs,
      () => messageOf(whole()),
      () => this.#remove(client),
    );
    this.#clients.add(client);
    client.catchUp();
    this.#heartbeat ??= setInterval(() => this.#beat(), this.#options.heartbeatMs);
    return true;
  }

  close(): void {
    this.#stop();
    if (this.#timer !== null) clearTimeout(this.#timer);
    for (const client of [...this.#clients]) client.end();
    this.#stopHeartbeat();
  }

  #remove(client: Client): void {
    this.#clients.delete(client);
    if (this.#clients.size === 0) this.#stopHeartbeat();
  }

  #changed(): void {
    if (this.#timer !== null || this.#clients.size === 0) return;
    const waitMs = Math.max(0, this.#sentAtMs + this.#options.everyMs - performance.now());
    this.#timer = setTimeout(() => this.#send(), waitMs);
  }

  #send(): void {
    this.#timer = null;
    if (this.#clients.size === 0) return;
    this.#sentAtMs = performance.now();
    const message = messageOf(this.#options.updates());
    for (const client of this.#clients) client.offer(message);
  }

  #beat(): void {
    for (const client of this.#clients) client.beat();
  }

  #stopHeartbeat(): void {
    if (this.#heartbeat !== null) clearInterval(this.#heartbeat);
    this.#heartbeat = null;
  }
}

const messageOf = (json: string): string => `data: ${json}\n\n`;

class Client {
  readonly #response: ServerResponse;
  readonly #waitMaxMs: number;
  readonly #whole: () => string;
  #isFull = false;
  #hasMissed = false;
  #stallTimer: NodeJS.Timeout | null = null;

  constructor(response: ServerResponse, waitMaxMs: number, whole: () => string, onGone: () => void) {
    this.#response = response;
    this.#waitMaxMs = waitMaxMs;
    this.#whole = whole;
    response.on('drain', () => this.#drained());
    response.on('close', () => {
      this.#clearStallTimer();
      onGone();
    });
    response.on('error', () => response.destroy());
  }

  offer(message: string): void {
    if (this.#isFull) this.#hasMissed = true;
    else this.#write(message);
  }

  catchUp(): void {
    this.#hasMissed = false;
    this.#write(this.#whole());
  }

  beat(): void {
    if (!this.#isFull) this.#write(': still here\n\n');
  }

  end(): void {
    this.#response.end();
    this.#response.destroy();
  }

  #write(message: string): void {
    if (this.#response.write(message)) return;
    this.#isFull = true;
    this.#stallTimer = setTimeout(() => this.#response.destroy(), this.#waitMaxMs);
  }

  #drained(): void {
    this.#clearStallTimer();
    this.#isFull = false;
    if (this.#hasMissed) this.catchUp();
  }

  #clearStallTimer(): void {
    if (this.#stallTimer !== null) clearTimeout(this.#stallTimer);
    this.#stallTimer = null;
  }
}
