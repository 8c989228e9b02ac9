import { connect, type Socket } from 'node:net';
import { type Api, type Fields, FrameSplitter, type Given, type ValueOf } from '@sendonce/kafka-protocol';

/** A client of the fewest lines: frames out, frames in, in order. */
export class RawClient implements Disposable {
  readonly socket: Socket;
  /** Whatever ended it. */
  readonly closed: Promise<void>;
  readonly #frames = new FrameSplitter(1_000_000);
  readonly #arrived: Buffer[] = [];
  #wake = (): void => {};

  constructor(address: string) {
    const [host, port] = address.split(':');
    this.socket = connect({ port: Number(port), host, noDelay: true });
    this.socket.on('error', () => {});
    this.closed = new Promise((resolve) => this.socket.once('close', () => resolve()));
    this.socket.on('data', (chunk: Buffer) => {
      this.#frames.push(chunk);
      for (let frame = this.#frames.next(); frame !== null; frame = this.#frames.next()) this.#arrived.push(frame);
      this.#wake();
    });
  }

  send<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    correlationId: number,
    body: Given<ValueOf<Q>>,
  ) {
    for (const piece of api.encodeRequest(version, { correlationId, clientId: 'raw' }, body)) this.socket.write(piece);
  }

  async nextResponse(): Promise<Buffer> {
    while (this.#arrived.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
    return this.#arrived.shift()!;
  }

  async request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: Given<ValueOf<Q>>,
  ): Promise<ValueOf<R>> {
    this.send(api, version, 1, body);
    return api.decodeResponse(version, await this.nextResponse()).body;
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}
