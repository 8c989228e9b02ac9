import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Client } from 'sendonce';
import { z } from 'zod';
import { maxBodyBytes, readJson, tooLarge } from './body.ts';
import { placeOrder } from './order.ts';

const Key = z.string().min(1).max(255);
const Body = z.strictObject({ sku: z.string().regex(/^[\w-]{1,64}$/), quantity: z.int32().positive() });

export async function route(sendonce: Client, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const reply = (status: number, body: object): void =>
    void response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  if (request.method !== 'POST' || request.url !== '/orders') return reply(404, { error: 'Use POST /orders.' });
  const key = Key.safeParse(request.headers['idempotency-key']);
  if (!key.success) return reply(400, { error: 'Send an Idempotency-Key header of at most 255 characters.' });
  const json = await readJson(request).catch(() => null);
  if (json === tooLarge) return reply(413, { error: `Send a body of at most ${maxBodyBytes} bytes.` });
  const body = Body.safeParse(json);
  if (!body.success) return reply(400, { error: z.prettifyError(body.error) });
  try {
    const id = await placeOrder(sendonce, key.data, body.data);
    if (id === null) return reply(422, { error: 'This Idempotency-Key was used with another body.' });
    reply(201, { id });
  } catch (error) {
    console.error(error);
    reply(503, { error: 'Repeat the request with the same Idempotency-Key.' });
  }
}
