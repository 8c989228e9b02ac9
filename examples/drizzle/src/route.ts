import { createServer, type Server } from 'node:http';
import { z } from 'zod';
import { maxBodyBytes, readJson, tooLarge } from './body.ts';
import { Order, placeOrder } from './service.ts';

export function createShop(): Server {
  return createServer(async (request, response) => {
    const reply = (status: number, body: object): void =>
      void response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    if (request.method !== 'POST' || request.url !== '/orders') return reply(404, { error: 'Use POST /orders.' });
    const json = await readJson(request).catch(() => null);
    if (json === tooLarge) return reply(413, { error: `Send a body of at most ${maxBodyBytes} bytes.` });
    const order = Order.safeParse(json);
    if (!order.success) return reply(400, { error: z.prettifyError(order.error) });
    try {
      if (await placeOrder(order.data)) reply(201, order.data);
      else reply(409, { error: 'An order with this ID exists.' });
    } catch (error) {
      console.error(error);
      reply(503, { error: 'Repeat the request.' });
    }
  });
}
