import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { FrameSplitter } from '@sendonce/kafka-protocol';
import type { SendRequest } from '../../src/group/group-scripts.testkit.ts';

interface Connection {
  readonly socket: Socket;
  /** Those that wait for a response, oldest first: brokers respond to a connection's requests in order. */
  readonly waiting: ((frame: Buffer) => void)[];
}

const frameBytesMax = 10_000_000;

/** Asks a real broker, without any of the code that is tested by its responses but the tables. */
export class BrokerClient implements Disposable {
  readonly #port: number;
  readonly #connections = new Map<string, Promise<Connection>>();

  constructor(port: number) {
    this.#port = port;
  }

  readonly ask: SendRequest = async (name, api, version, body) => {
    const { socket, waiting } = await this.#connection(name);
    const responded = new Promise<Buffer>((resolve) => waiting.push(resolve));
    const clientId = name || 'tool';
    socket.write(Buffer.concat(api.encodeRequest(version, { correlationId: 0, clientId }, body)));
    return api.decodeResponse(version, await responded).body;
  };

  [Symbol.dispose](): void {
    for (const connection of this.#connections.values()) void connection.then(({ socket }) => socket.destroy());
  }

  #connection(name: string): Promise<Connection> {
    const known = this.#connections.get(name);
    if (known !== undefined) return known;
    const opened = this.#open();
    this.#connections.set(name, opened);
    return opened;
  }

  async #open(): Promise<Connection> {
    const socket = connect({ port: this.#port, host: '127.0.0.1', noDelay: true });
    const frames = new FrameSplitter(frameBytesMax);
    const waiting: ((frame: Buffer) => void)[] = [];
    socket.on('data', (chunk: Buffer) => {
      frames.push(chunk);
      for (let frame = frames.next(); frame !== null; frame = frames.next()) waiting.shift()?.(frame);
    });
    await once(socket, 'connect');
    return { socket, waiting };
  }
}
