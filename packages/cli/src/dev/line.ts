import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';

/** A connection that carries lines of JSON in both directions. */
export class Line {
  readonly socket: Socket;
  readonly #lines: AsyncIterator<string>;

  constructor(socket: Socket) {
    this.socket = socket;
    // A failed connection closes, which the reader sees as its end.
    const lines = createInterface({ input: socket }).on('error', () => {});
    socket.on('error', () => {}).on('close', () => lines.close());
    this.#lines = lines[Symbol.asyncIterator]();
  }

  send(message: object): void {
    this.socket.write(`${JSON.stringify(message)}\n`);
  }

  /** Resolves with `null` at the end of the connection, also if that has cut a message short. */
  async next<T>(): Promise<T | null> {
    try {
      const { done, value } = await this.#lines.next();
      return done ? null : JSON.parse(value);
    } catch {
      return null;
    }
  }
}
