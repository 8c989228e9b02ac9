/** `fetchJson` against a real HTTP server. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { inspect } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { fetchJsonFor } from '../calls/fetch-json.ts';
import { UnprocessableError } from '../index.ts';
import { billing, idsIn, order, start, usePGlite } from '../testkit/service.testkit.ts';

const json = { 'content-type': 'application/json' };
const nowMs = Date.UTC(2030, 0, 1);
const reply =
  (status, body = '', headers = {}) =>
  (response) =>
    response.writeHead(status, headers).end(body);
const cutOff = (status) => (response) =>
  response.writeHead(status, { ...json, 'content-length': 99 }).write('{"id"', () => response.socket.end());
const fetcher = (controller = new AbortController()) =>
  fetchJsonFor('charge', 'key-1', controller, { wallClockMs: () => nowMs } as never);
const failureOf = (promise) => promise.then(expect.unreachable, (error) => error);

/** Starts a provider that gives these replies in turn, and then repeats the last. */
async function provider(...replies) {
  const requests = [];
  const server = createServer(async (request, response) => {
    const { method, headers } = request;
    const count = requests.push({ method, headers, body: await text(request) });
    replies[Math.min(count, replies.length) - 1](response.setHeader('connection', 'close'));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as { port: number }).port}`, requests, server };
}

it.each([
  ['no body', undefined, 'GET', undefined, ''],
  ['an object', { body: { at: new Date(0) } }, 'POST', 'application/json', '{"at":"1970-01-01T00:00:00.000Z"}'],
  ['JSON as text', { method: 'PUT', body: '[1]' }, 'PUT', 'application/json', '[1]'],
  ['its own type', { body: 'a', headers: [['Content-Type', 'text/csv']] }, 'POST', 'text/csv', 'a'],
  ['a form', { body: new URLSearchParams({ a: '1' }) }, 'POST', expect.stringContaining('urlencoded'), 'a=1'],
  ['bytes', { body: Buffer.from('a') }, 'POST', undefined, 'a'],
  ['a stream', { body: new Blob(['a']).stream() }, 'POST', undefined, 'a'],
])('sends a request with %s', async (_, init, method, type, body) => {
  const { url, requests } = await provider(reply(204));
  await fetcher()(url, init);
  expect(requests).toMatchObject([{ method, body, headers: { 'idempotency-key': 'key-1' } }]);
  expect(requests[0].headers['content-type']).toEqual(type);
});

it('keeps the application’s headers', async () => {
  const { url, requests } = await provider(reply(204));
  await fetcher()(new URL(url), { headers: new Headers({ 'Idempotency-Key': 'own', Authorization: 'Bearer a' }) });
  expect(requests[0].headers).toMatchObject({ 'idempotency-key': 'own', authorization: 'Bearer a' });
});

it.each([
  ['JSON', reply(201, '12', { 'content-type': 'application/vnd.api+json; charset=utf-8' }), 12],
  ['undeclared JSON', reply(200, '{"id":1}'), { id: 1 }],
  ['nothing', reply(202, '', json), undefined],
  ['text', reply(200, '[ok]'), '[ok]'],
  ['a long number as text', reply(200, '12345678901234567890'), '12345678901234567890'],
])('returns a body of %s', async (_, respond, body) => {
  expect(await fetcher()((await provider(respond)).url)).toEqual(body);
});

it.each([
  ...[400, 402, 404, 422].map((status) => [status, reply(status), 'unprocessable', false]),
  ...[401, 403, 307].map((status) => [status, reply(status, '', { location: '/' }), 'ordinary', false]),
  ...[301, 303].map((status) => [status, reply(status, '', { location: '/' }), 'ordinary', true]),
  ...[429, 503].map((status) => [status, reply(status), 'retriable', false]),
  ...[408, 409, 500, 504, 550].map((status) => [status, reply(status), 'retriable', true]),
  ['a reset', (response) => response.socket.destroy(), 'retriable', true],
  ['half of a 200', cutOff(200), 'retriable', true],
  ['half of a 402', cutOff(402), 'unprocessable', false],
])('classifies %s', async (_, respond, kind, hadEffect) => {
  const { url, requests } = await provider(respond);
  const error = await failureOf(fetcher()(url, { body: {} }));
  expect(error).toMatchObject({ code: 'CALL_HTTP', retriable: kind === 'retriable', hadEffect });
  expect([error instanceof UnprocessableError, requests.length]).toEqual([kind === 'unprocessable', 1]);
});

it('takes a connection that never opened for a refusal', async () => {
  const { url, server } = await provider();
  await once(server.close(), 'close');
  const error = await failureOf(fetcher()(url));
  expect(error).toMatchObject({ retriable: true, hadEffect: false, message: expect.stringMatching(/ECONNREFUSED/) });
});

it.each([
  ['a redirect that it followed', reply(303, '', { location: '/' }), null, true],
  ['a POST of the same call', reply(200), 'POST', true],
  ['a refused POST of the same call', reply(429), 'POST', false],
  ['a GET of the same call', reply(200), 'GET', false],
])('judges a 404 after %s', async (_, first, method, hadEffect) => {
  const { url } = await provider(first, reply(404));
  const fetchJson = fetcher();
  if (method !== null) await fetchJson(url, { method }).catch(() => {});
  await expect(fetchJson(url, { body: {}, redirect: 'follow' })).rejects.toMatchObject({ status: 404, hadEffect });
});

it.each([
  ['2', 2_000],
  [new Date(nowMs + 5_000).toUTCString(), 5_000],
  [new Date(0).toUTCString(), 0],
  ['soon', undefined],
])('reads Retry-After: %s', async (header, retryAfterMs) => {
  const { url } = await provider(reply(429, '', { 'retry-after': header }));
  await expect(fetcher()(url)).rejects.toMatchObject({ retryAfterMs });
});

it.each([
  ['JSON', reply(200, '{"id', json)],
  ['gzip', reply(200, 'not compressed', { 'content-encoding': 'gzip' })],
])('takes a 200 with malformed %s for a lost result', async (_, respond) => {
  await expect(fetcher()((await provider(respond)).url)).rejects.toMatchObject({ code: 'CALL_RESULT' });
});

it.each(['call', 'own'])('ends with the %s signal', async (which) => {
  const controllers = { call: new AbortController(), own: new AbortController() };
  const reason = new Error('stop');
  const { url } = await provider(() => controllers[which].abort(reason));
  const error = await failureOf(fetcher(controllers.call)(url, { signal: controllers.own.signal }));
  if (which === 'call') expect(error).toBe(reason);
  else expect(error).toMatchObject({ retriable: true, hadEffect: true });
});

it('keeps credentials out of its errors', async () => {
  const quoted = JSON.stringify({ code: 'denied', of: ['SECRET-of/header', 'SECRET-of-query', '/hook/SECRET'] });
  const { url, requests } = await provider(reply(401, quoted));
  const errors = await Promise.all(
    [
      fetcher()(`${url}/hook/SECRET?api_key=SECRET-of-query`, { headers: { Authorization: 'Bot SECRET-of/header' } }),
      fetcher()(url.replace('//', '//user:SECRET@')),
      fetcher()('/hook/SECRET'),
      fetcher()(url, { headers: { 'X-Api-Key': 'SECRET\nSECRET' } }),
      fetcher()(url, { body: { password: 'SECRET', amount: 1n } }),
    ].map(failureOf),
  );
  expect(inspect(errors, { showHidden: true, depth: 9 })).not.toContain('SECRET');
  expect(errors[0].body).toEqual({ code: 'denied', of: ['***', '***', '***'] });
  expect(inspect(errors[0])).not.toContain('denied');
  expect(errors).toMatchObject(Array(5).fill({ retriable: false, hadEffect: false }));
  expect(requests).toHaveLength(1);
});

describe('in a handler', () => {
  const db = usePGlite();

  it('waits through an outage with one key, and a rerun gets a caught error’s status and body', async () => {
    const declined = { error: { code: 'card_declined', detail: 'x'.repeat(2_000) } };
    const first = await provider(reply(503), reply(402, JSON.stringify(declined), json));
    const second = await provider(reply(200, '{"id":"ch_2"}', json));
    const { sendonce, warnings } = await start({ postgres: db });
    const caught = [];
    await sendonce.consume({
      ...billing,
      async handle({ value }, { call, client }) {
        const post = (name, { url }) => call(name, ({ fetchJson }) => fetchJson<{ id: string }>(url, { body: value }));
        const { id } = await post('first', first).catch((error) => {
          if (error.status !== 402) throw error;
          caught.push([error.body, error.hadEffect]);
          return post('second', second);
        });
        if (caught.length === 1) throw new Error('a bug');
        await client.query('INSERT INTO invoices VALUES ($1)', [id]);
      },
    });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect(caught).toEqual(Array(2).fill([declined, false]));
    expect(await idsIn(db, 'invoices')).toEqual(['ch_2']);
    const keys = [...first.requests, ...second.requests].map(({ headers }) => headers['idempotency-key']);
    expect(keys.map((key) => key === keys[0])).toEqual([true, true, false]);
    expect(warnings()).not.toContain('SENDONCE_CALL_UNSETTLED');
  });

  it('does not repeat a request whose 200 has a malformed body', async () => {
    const { url, requests } = await provider(reply(200, 'OK', json));
    const { sendonce } = await start({ postgres: db });
    const handle = vi.fn((_, { call }) => call('sms', ({ fetchJson }) => fetchJson(url, { body: {} })));
    await sendonce.consume({ ...billing, handle });
    await sendonce.publish(order('a'));
    await vi.waitFor(() => expect(handle.mock.calls.length).toBeGreaterThan(2), 15_000);
    expect(requests).toHaveLength(1);
  });
});
