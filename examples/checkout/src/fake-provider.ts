import { createServer, type Server } from 'node:http';
import { z } from 'zod';
import { readJson, tooLarge } from './body.ts';

const Charge = z.object({ order: z.string(), amount: z.int() });
const Refund = z.object({ charge: z.string() });

/** A charge, or a refund if the amount is negative. */
export type Transfer = z.infer<typeof Charge>;

/** A payment provider that acts once for each `Idempotency-Key`, and declines amounts above 100. */
export class FakeProvider {
  readonly transfers = new Map<string, Transfer>();
  /** Runs after the money has moved, so that a test can delay the response, or throw to lose it. */
  beforeResponse: (transfer: Transfer) => unknown = () => {};

  readonly server: Server = createServer(async (request, response) => {
    response.setHeader('connection', 'close');
    try {
      const id = String(request.headers['idempotency-key']);
      const body = await readJson(request);
      if (body === tooLarge) return void response.writeHead(413).end();
      const transfer = this.transfers.get(id) ?? (request.url === '/refunds' ? this.#refund(body) : Charge.parse(body));
      if (transfer.amount > 100) return void response.writeHead(402).end();
      this.transfers.set(id, transfer);
      await this.beforeResponse(transfer);
      response.setHeader('content-type', 'application/json').end(JSON.stringify({ id }));
    } catch (error) {
      response.writeHead(500).end(String(error));
    }
  });

  #refund(body: unknown): Transfer {
    const charge = this.transfers.get(Refund.parse(body).charge);
    if (charge === undefined) throw new Error('There is no such charge.');
    return { order: charge.order, amount: -charge.amount };
  }
}

if (import.meta.main) {
  const provider = new FakeProvider();
  provider.beforeResponse = ({ order, amount }) => console.log(`${amount} for order ${order}`);
  provider.server.listen(Number(process.env.PORT ?? 3001), '127.0.0.1', () => console.log('provider is running'));
}
