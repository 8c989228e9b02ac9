import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';

/** What `KAFKA_BROKERS` leads to. The bed's clients need no address, so whoever connects is someone that `idle()` cannot wait for. */
export class Tripwire {
  wasTouched = false;
  readonly #server = createServer((socket) => {
    this.wasTouched = true;
    socket.destroy();
  }).unref();

  async listen(): Promise<string> {
    if (!this.#server.listening) await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    if (this.#server.listening) this.#server.close();
  }
}
