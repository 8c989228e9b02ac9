import { once } from 'node:events';
import { Agent, type ClientRequest, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { order, startMemorySystem } from '../memory-system.testkit.ts';

async function statusOf(sent: ClientRequest): Promise<number> {
  const [response] = await once(sent.end(JSON.stringify(order)), 'response');
  await text(response);
  return response.statusCode;
}

it('a system that closes finishes a running payment, and ends the connection of a caller that keeps sending', async () => {
  const { system } = await startMemorySystem();
  onTestFinished(() => system.close());
  const { url } = system;
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const beginPayment = (key: string): ClientRequest => {
    const headers = { 'content-type': 'application/json', 'idempotency-key': key, expect: '100-continue' };
    return request(`${url}/payments`, { method: 'POST', agent, headers });
  };
  const running = beginPayment('running');
  await once(running, 'continue');

  const closed = system.close();
  await vi.waitFor(() => expect(fetch(url)).rejects.toThrow(), 30_000);

  expect([await statusOf(running), await statusOf(beginPayment('later'))]).toEqual([201, 503]);
  await expect(statusOf(beginPayment('last'))).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  await closed;
});
