/** `fetchJson` against a real HTTP server. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { inspect } from 'node:util';
import { gzipSync } from 'node:zlib';
import { memoryStore } from '@sendonce/consumer-dedup';
import { callSummaries } from '@sendonce/consumer-dedup/internal';
import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { fetchJsonFor } from '../calls/fetch-json.ts';
import { FetchJsonError, UnprocessableError } from '../index.ts';
import { billing, idsIn, order, start, usePGlite } from '../testkit/service.testkit.ts';

const json = { 'content-type': 'application/json' };
const nowMs = Date.UTC(2030, 0, 1);
const reply =
  (status, body = '', headers = {}) =>
  (response) =>
    response.writeHead(status, headers).end(body);
const cutOff = (status) => (response) =>
  response.writeHead(status, { ...json, 'content-length': 99 }).write('{"id"', () => response.socket.end());
const newNotes = () => ({ keepsExcerpts: false, lastFailed: null, odd: null, unrefused: 0 });
const fetcher = (controller = new AbortController(), notes = newNotes()) =>
  fetchJsonFor('charge', 'key-1', controller, { wallClockMs: () => nowMs } as never, notes);
/** Writes `chunk` again and again, until the client closes the connection. */
const endless =
  (status, chunk, headers = {}) =>
  (response) => {
    const write = (error?) => error || response.write(chunk, (failed) => setImmediate(write, failed));
    response.writeHead(status, headers);
    write();
  };
const page = '<!doctype html><html><h1>Back soon</h1></html>';
const schema = z.object({ id: z.string() });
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
  ['JSON after two byte order marks', reply(200, '\uFEFF\uFEFF[1]', json), [1]],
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
  [429, reply(429), 'retriable', false],
  ...[408, 409, 500, 503, 504, 550].map((status) => [status, reply(status), 'retriable', true]),
  ['a reset', (response) => response.socket.destroy(), 'retriable', true],
  ['half of a 200', cutOff(200), 'retriable', true],
  ['half of a 402', cutOff(402), 'unprocessable', false],
])('classifies %s', async (_, respond, kind, hadEffect) => {
  const { url, requests } = await provider(respond);
  const error = await failureOf(fetcher()(url, { body: {} }));
  expect(error).toMatchObject({ code: 'CALL_HTTP', retriable: kind === 'retriable', hadEffect });
  expect(error).toBeInstanceOf(FetchJsonError);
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
  if (method !== null) await fetchJson(`${url}/token`, { method }).catch(() => {});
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

it.each([
  ['/payments', {}, { type: 'https://provider.example/payments/declined', instance: '/payments' }],
  ['/v1/payment_method_domains/42', {}, { instance: '/v1/payment_method_domains/42' }],
  ['/charges/ch_0123456789abcdef', {}, { id: 'ch_0123456789abcdef' }],
  ['/v1/webhooks', {}, { instance: '/v1/webhooks' }],
  ['/?authorization_id=48151623&keyword=declined', {}, { id: 48151623, code: 'declined' }],
  ['/?assignee=somebody&sort_key=created_at&idempotency_key=order-42', {}, ['somebody', 'created_at', 'order-42']],
  ['/', { authorization: 'Signature abcdefgh' }, { code: 'SignatureExpired' }],
  ['/?key=48151623', {}, { at: 1481516230 }],
])('masks nothing else in the error body for %s', async (path, headers, body) => {
  const { url } = await provider(reply(422, JSON.stringify(body)));
  expect((await failureOf(fetcher()(url + path, { headers }))).body).toEqual(body);
});

it.each([
  ['/?apiKey=48151623', {}, '{"key":48151623,"n":1}', { key: '***', n: 1 }],
  ['/', { 'x-signature-256': 'ab+cd/"ef' }, '["bad ab\\u002Bcd\\/\\"ef"]', ['bad ***']],
  ['/', { cookie: 'a=1; session=abc' }, '{"session=abc":null}', { '***': null }],
  ['/?sig=ab%2fcd+efgh', {}, 'Bad sig=ab%2fcd+efgh', 'Bad sig=***'],
  ['/bot12:made-up-token/send', {}, 'Cannot GET /bot12:made-up-token/send', 'Cannot GET ***'],
  ['/notify/k3Jx9Qw2', {}, 'Cannot GET /notify/k3Jx9Qw2', 'Cannot GET ***'],
  ['/v2/MadeUpKeyOfLetters?a=1', {}, '{"path":"/v2/MadeUpKeyOfLetters"}', { path: '***' }],
  ['/weather?appid=abcdefgh', {}, 'Cannot GET /weather?appid=abcdefgh', 'Cannot GET ***'],
  ['/?auth[token]=abcdefgh', {}, 'Bad abcdefgh', 'Bad ***'],
  ['/', { 'x-auth-pass': 'abcdefgh', 'x-api-key-live': 'ijklmnop' }, '["abcdefgh","ijklmnop"]', ['***', '***']],
  ['/?token=abcdefgh', {}, `${'€'.repeat(16_380)}abcdefgh!?`, `${'€'.repeat(16_380)}***!`],
])('masks a credential of %s, and keeps the body’s structure', async (path, headers, sent, body) => {
  const { url } = await provider(reply(401, sent));
  expect((await failureOf(fetcher()(url + path, { headers }))).body).toEqual(body);
});

it.each([
  ...['transfer-encoding', 'keep-alive', 'upgrade', 'expect', 'content-length'].map((name) => [
    `${name} header`,
    { headers: { [name]: 'SECRET' } },
    false,
  ]),
  ['note header', { headers: { note: 'SECRET\x01' } }, false],
  ['Content-Length header', { headers: { 'content-length': '1' } }, true],
  ['Standard Schema', { schema: JSON.parse }, false],
  ['maxResponseBytes', { maxResponseBytes: '1mb' }, false],
])('does not wait after a request that cannot be sent, and names its %s', async (named, init, hadEffect) => {
  const { url, requests } = await provider(reply(204));
  const error = await failureOf(fetcher()(url, { body: {}, ...init }));
  expect(error).toMatchObject({ retriable: false, hadEffect, message: expect.stringContaining(named) });
  expect([error instanceof UnprocessableError, requests]).toEqual([false, []]);
  expect(inspect(error)).not.toContain('SECRET');
});

it('sends an object that is declared as a form as JSON, and says so if the provider rejects it', async () => {
  const { url, requests } = await provider(reply(400));
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  await expect(fetcher()(url, { headers, body: { a: 1 } })).rejects.toThrow('pass URLSearchParams');
  await expect(fetcher()(url, { headers, body: 'a=1' })).rejects.toThrow(/status 400\.$/);
  expect(requests[0].body).toBe('{"a":1}');
});

describe('the size of a response', () => {
  const mebibyte = Buffer.alloc(2 ** 20, 'x');
  const gzip = { 'content-encoding': 'gzip' };

  it.each([
    ['does not end', endless(200, mebibyte)],
    ['expands', reply(200, Buffer.concat(Array(65).fill(gzipSync(mebibyte))), gzip)],
    ['announces too much', (response) => response.writeHead(200, { 'content-length': 2 ** 31 }).write('x')],
  ])('is limited if it %s', async (_, respond) => {
    let closed: Promise<unknown>;
    const { url } = await provider((response) => {
      closed = once(response, 'close');
      respond(response);
    });
    const message = expect.stringContaining('maxResponseBytes is 67108864');
    await expect(fetcher()(url)).rejects.toMatchObject({ code: 'CALL_RESULT', message });
    await closed;
  });

  it('may equal maxResponseBytes, which counts neither compressed bytes nor the length in a HEAD', async () => {
    const zipped = gzipSync('éé');
    const { url } = await provider(reply(200, zipped, { ...gzip, 'content-length': zipped.length }));
    expect(await fetcher()(url, { maxResponseBytes: 4 })).toBe('éé');
    await expect(fetcher()(url, { maxResponseBytes: 3 })).rejects.toMatchObject({ code: 'CALL_RESULT' });
    const head = await provider(reply(200, '', { 'content-length': 2 ** 31 }));
    expect(await fetcher()(head.url, { method: 'HEAD' })).toBeUndefined();
  });

  it('does not change what a failure means', async () => {
    const { url } = await provider(endless(400, mebibyte));
    await expect(fetcher()(url)).rejects.toMatchObject({ status: 400, hadEffect: false, body: 'x'.repeat(16_384) });
  });
});

it.each([
  ['a page', reply(200, `<?xml version="1.0"?>\n<!-- a -->${page}`), 'an HTML document'],
  ['a PDF', reply(200, Buffer.from('%PDF\xe2\xe3', 'latin1'), { 'content-type': 'application/pdf' }), 'binary data'],
  ['text that is declared as HTML', reply(200, 'OK', { 'content-type': 'text/html' }), null],
  ['Latin-1', reply(200, Buffer.from('reçu', 'latin1'), { 'content-type': 'text/plain' }), null],
  ['XML whose root is Body', reply(200, '<Body>a</Body>'), null],
  ['XML', reply(200, '<?xml version="1.0"?><sms><body>a</body></sms>'), null],
  ['a page in JSON', reply(200, JSON.stringify(page), json), null],
])('returns %s without a schema, and notes whether it is odd', async (_, respond, odd) => {
  const { url } = await provider(respond);
  const notes = newNotes();
  expect(await fetcher(undefined, notes)(url)).toEqual(expect.any(String));
  expect(notes.odd).toBe(odd && `${odd} from ${url}`);
});

describe('a page with status 200', () => {
  it.each([
    ['a document', reply(200, page)],
    ['a heading', reply(200, '<h1>Back soon</h1>')],
    ['declared as JSON', reply(200, page, json)],
  ])('that is %s leaves a POST in doubt', async (_, respond) => {
    const { url } = await provider(respond);
    const error = await failureOf(fetcher()(url, { body: {} }));
    expect(error).toMatchObject({ code: 'CALL_HTTP', status: 200, hadEffect: true, retriable: false });
  });

  it('is the result of a POST that accepts one, as is a plain OK', async () => {
    const { url } = await provider(reply(200, page), reply(200, 'OK', { 'content-type': 'text/html' }));
    expect(await fetcher()(url, { body: {}, headers: { Accept: 'text/html' } })).toBe(page);
    expect(await fetcher()(url, { body: {} })).toBe('OK');
  });
});

describe('a second request with the call key', () => {
  const form = (item) => {
    const data = new FormData();
    data.set('item', item);
    return data;
  };
  const bodies = {
    JSON: (item) => ({ item }),
    text: (item) => item,
    URLSearchParams: (item) => new URLSearchParams({ item }),
    FormData: form,
    bytes: (item) => Buffer.from(item),
  };

  it.each(Object.keys(bodies))('may repeat a body of %s, but not change it', async (kind) => {
    const { url, requests } = await provider(reply(200));
    const fetchJson = fetcher();
    const post = (item) => fetchJson(url, { body: bodies[kind](item) });
    await post('a').then(() => post('a'));
    const error = await failureOf(post('b'));
    expect(error).toMatchObject({ hadEffect: true, message: expect.stringContaining('its own call') });
    expect(requests).toHaveLength(2);
  });

  it.each([
    ['/items/1/refund', '/items/2/refund', 1],
    ['/refunds?item=a', '/refunds?item=b', 1],
    ['/v1/token', '/v1/charges', 2],
  ])('to %s and then %s makes %i', async (first, second, count) => {
    const { url, requests } = await provider(reply(200));
    const fetchJson = fetcher();
    await Promise.allSettled([first, second].map((path) => fetchJson(url + path, { method: 'POST' })));
    expect(requests).toHaveLength(count);
  });

  it('may differ from one that was refused, and any may with a key of its own', async () => {
    const { url, requests } = await provider(reply(422), reply(200));
    const fetchJson = fetcher();
    await fetchJson(url, { body: { cents: 0 } }).catch(() => fetchJson(url, { body: { cents: 5 } }));
    await fetchJson(url, { body: { cents: 6 }, headers: { 'Idempotency-Key': 'key-1 b' } });
    expect(requests).toHaveLength(3);
  });
});

describe('with a schema', () => {
  it.each([
    ['its output', '\uFEFF{"id":"a","more":1}', schema, { id: 'a' }],
    ['its asynchronous output', '1', z.number().transform(async (n) => n + 1), 2],
    ['a 64-bit ID as text', '{"id":9007199254740993}', schema, { id: '9007199254740993' }],
    ['an empty body that it allows', '', schema.optional(), undefined],
  ])('returns %s', async (_, body, schema, result) => {
    expect(await fetcher()((await provider(reply(200, body))).url, { schema })).toEqual(result);
  });

  it.each([page, 'OK', '{"id', undefined])('takes the body %s for an unknown outcome', async (body) => {
    const error = await failureOf(fetcher()((await provider(reply(200, body, json))).url, { schema }));
    expect(error).toMatchObject({ code: 'CALL_HTTP', status: 200, body, hadEffect: true, retriable: false });
    expect(error).not.toBeInstanceOf(UnprocessableError);
  });

  it.each([
    ['Zod', z.object({ id: z.number() }), 'schema at id.'],
    ['Valibot', v.object({ id: v.number() }), 'schema at id.'],
    ['ArkType', type({ id: '"a"' }), 'schema at id.'],
    [
      'a transform',
      v.pipe(
        v.any(),
        v.transform(({ id }) => BigInt(id)),
      ),
      'schema threw',
    ],
  ])('loses a result that %s rejects, and quotes no value', async (_, schema, problem) => {
    const error = await failureOf(fetcher()((await provider(reply(200, '{"id":"PRIVATE"}'))).url, { schema }));
    expect(error).toMatchObject({ code: 'CALL_RESULT', message: expect.stringContaining(problem) });
    expect(inspect(error)).not.toContain('PRIVATE');
  });
});

describe.each([
  ['packages/client/src/model/call.ts', /`(z\.[^`]+)`[\s*]+gets[\s*]+all[\s*]+its[\s*]+digits/],
  ['docs/reference/typed-values.md', /amount: (z\..+), \/\//],
])('the schema that %s advises for a long number', (file, pattern) => {
  async function idIn(body) {
    const manual = readFileSync(new URL(`../../../../${file}`, import.meta.url), 'utf8');
    const id = new Function('z', `return ${pattern.exec(manual)[1]}`)(z);
    return (await fetcher()((await provider(reply(200, body))).url, { schema: z.object({ id }) })).id;
  }

  it.each(['42', '9007199254740993', '-9223372036854775807', '0.12345678901234567891'])(
    'returns every digit of %s',
    async (digits) => {
      expect([await idIn(`{"id":${digits}}`), await idIn(`{"id":"${digits}"}`)]).toEqual([digits, digits]);
    },
  );

  it.each(['{}', '{"id":null}', '{"id":false}', '{"id":{}}'])('rejects %s, which has no ID', async (body) => {
    await expect(idIn(body)).rejects.toThrow('does not match the schema at id');
  });
});

describe('in a handler', () => {
  const db = usePGlite();

  /** Handles orders with one call each, and returns what that has left behind. */
  async function run(work, options = {}, callOptions = {}, ids = ['a']) {
    const { sendonce, kafka, logs, warnings } = await start({ postgres: db });
    const results = [];
    const handle = async (_, { call }) => void results.push(await call('label', work, callOptions));
    await sendonce.consume({ ...billing, deadLetterTopic: 'billing.dlq', attempts: 2, handle, ...options });
    await sendonce.publish(ids.map((id) => order(id)));
    await sendonce.idle();
    const { rows } = await db.query('TABLE sendonce.sendonce_dedup_v7_calls');
    const told = inspect([logs, kafka.records('billing.dlq')], { depth: 9 });
    return { results, rows, calls: callSummaries(rows), told, warnings: warnings() };
  }

  it('warns once of a page that is returned without a schema', async () => {
    const { url } = await provider(reply(200, page));
    const { results, warnings, told } = await run(({ fetchJson }) => fetchJson(url), {}, {}, ['a', 'b']);
    expect([results, warnings]).toEqual([[page, page], ['SENDONCE_CALL_NOT_JSON']]);
    expect(told).not.toContain('Back soon');
  });

  it('uses an attempt for each page that a schema gets', async () => {
    const { url, requests } = await provider(reply(200, page));
    const { results, calls, told } = await run(({ fetchJson }) => fetchJson(url, { schema, body: {} }));
    expect([results, requests.length]).toEqual([[], 2]);
    expect(calls).toMatchObject([{ outcome: 'unknown', failedResponse: { status: 200, excerpt: page } }]);
    expect(told).not.toContain('Back soon');
  });

  it.each([
    ['keeps', undefined, [], [{ failedResponse: { excerpt: '{"id":1}' } }]],
    ['recovers from', () => 'found', ['found'], []],
  ])('%s JSON that does not match, without a second request', async (_, recover, results, calls) => {
    const { url, requests } = await provider(reply(200, '{"id":1}'));
    const post = ({ fetchJson }) => fetchJson(url, { schema, body: {} });
    expect(await run(post, {}, { recover })).toMatchObject({ results, calls });
    expect(requests).toHaveLength(1);
  });

  describe('a response that misses its schema', () => {
    const [miss, match] = [reply(200, '{"id":["PRIVATE"]}'), reply(200, '{"id":"a"}')];

    it.each([
      ['one GET', (get) => get()],
      ['a lower-case get', (get) => get({ method: 'get' })],
      ['a GET after another', (get, other) => other().then(() => get())],
      ['a GET whose schema throws', (get) => get({ schema: z.any().transform(({ id }) => ({ id: id.trim() })) })],
    ])('is requested again if the call made only %s', async (_, work) => {
      const [{ url, requests }, other] = [await provider(miss, match), await provider(match)];
      const lookUp = ({ fetchJson }) =>
        work(
          (init) => fetchJson(url, { schema, ...init }),
          () => fetchJson(other.url),
        );
      const warnings = ['SENDONCE_CONSUMER_TROUBLE'];
      expect(await run(lookUp)).toMatchObject({ results: [{ id: 'a' }], calls: [], warnings });
      expect(requests).toHaveLength(2);
    });

    it('is requested again if the call’s function throws the first of two misses', async () => {
      const { url } = await provider(miss, miss, match);
      const lookUp = ({ fetchJson }) =>
        fetchJson(url, { schema }).catch((first) => fetchJson(url, { schema }).catch(() => Promise.reject(first)));
      expect((await run(lookUp)).results).toEqual([{ id: 'a' }]);
    });

    it('is requested again after a GET if the keys are not in Postgres', async () => {
      const { url } = await provider(miss, match);
      const { results } = await run(({ fetchJson }) => fetchJson(url, { schema }), { dedup: { store: memoryStore() } });
      expect(results).toEqual([{ id: 'a' }]);
    });

    it.each([
      ['a POST before the GET', (get, other) => other({ method: 'post' }).then(get)],
      ['a body, which implies POST', (get, other) => other({ body: {} }).then(get)],
      ['a HEAD', (get, other) => other({ method: 'HEAD' }).then(get)],
      ['a DELETE beside the GET', (get, other) => Promise.all([get(), other({ method: 'DELETE' })])],
      ['a POST after the miss', (get, other) => get().finally(() => other({ body: {} }))],
    ])('is not requested again if the call also sent %s', async (_, work) => {
      const [{ url, requests }, other] = [await provider(miss, match), await provider(match)];
      const { results, told } = await run(({ fetchJson }) =>
        work(
          () => fetchJson(url, { schema }),
          (init) => fetchJson(other.url, init),
        ),
      );
      expect([results, requests.length]).toEqual([[], 1]);
      expect(told).toContain('CALL_RESULT');
    });

    it('uses an attempt for each GET, and the dead letter names the field without its value', async () => {
      const { url, requests } = await provider(miss);
      const { calls, told } = await run(({ fetchJson }) => fetchJson(url, { schema }));
      expect(requests).toHaveLength(2);
      expect(calls).toMatchObject([{ failedResponse: { status: 200, excerpt: '{"id":["PRIVATE"]}' } }]);
      expect(told).toContain(
        `${url} responded with status 200 and JSON that does not match the schema at id. "sendonce`,
      );
      expect(told).not.toMatch(/PRIVATE|CALL_RESULT|"recover"/);
    });

    it('lets a handler catch a GET’s error and commit, which reports the call as unsettled', async () => {
      const { url } = await provider(miss);
      const caught = [];
      const handle = (_, { call }) =>
        call('rate', ({ fetchJson }) => fetchJson(url, { schema })).catch((error) => void caught.push(error));
      expect((await run(null, { handle })).warnings).toEqual(['SENDONCE_CALL_UNSETTLED']);
      expect(caught).toMatchObject([{ code: 'CALL_HTTP', status: 200, body: { id: ['PRIVATE'] }, retriable: false }]);
    });

    it('runs the call’s recover option instead of a second GET', async () => {
      const { url, requests } = await provider(miss, match);
      const { results } = await run(({ fetchJson }) => fetchJson(url, { schema }), {}, { recover: () => 'found' });
      expect([results, requests.length]).toEqual([['found'], 1]);
    });

    it('has the code CALL_RESULT inside the call’s function, also after a GET', async () => {
      const { url } = await provider(miss);
      const { results } = await run(({ fetchJson }) => fetchJson(url, { schema }).catch(({ code }) => code));
      expect(results).toEqual(['CALL_RESULT']);
    });
  });

  it.each([
    ['absent', undefined, /^postcode ✗\0 \*{3} ann@example.com x{967}…$/],
    ['asynchronous', async (text, { status }) => text.replace(/\S+@\S+/, status), /\*{3} 400 x+…$/],
    ['broken', (text) => (text.includes('@') ? JSON.parse(text) : text), /^The reason is withheld: redact threw.$/],
  ])('keeps a provider’s reason only with the call, if redact is %s', async (_, redact, excerpt) => {
    const { url } = await provider(reply(400, `postcode ✗\0 abcdefgh ann@example.com ${'x'.repeat(2_000)}`));
    const { calls, rows, told } = await run(({ fetchJson }) => fetchJson(`${url}?key=abcdefgh`), { redact });
    expect(calls).toMatchObject([{ failedResponse: { status: 400, excerpt: expect.stringMatching(excerpt) } }]);
    // A database of any encoding accepts ASCII.
    expect(rows[0].result).toMatch(/^[ -~]+$/);
    expect(told).toContain('"sendonce find --values" shows the response');
    expect(told).not.toContain('postcode');
  });

  it('waits through an outage with one key, and a rerun gets a caught error’s status and body', async () => {
    const declined = { error: { code: 'card_declined', detail: 'x'.repeat(2_000) } };
    const first = await provider(reply(429), reply(402, JSON.stringify(declined), json));
    const second = await provider(reply(200, '{"id":"ch_2"}', json));
    const { sendonce, warnings } = await start({ postgres: db });
    const caught = [];
    await sendonce.consume({
      ...billing,
      async handle({ value }, { call, client }) {
        const post = (name, { url }) => call(name, ({ fetchJson }) => fetchJson<{ id: string }>(url, { body: value }));
        const { id } = await post('first', first).catch((error) => {
          if (!(error instanceof FetchJsonError) || error.status !== 402) throw error;
          caught.push([error.body, error.hadEffect, inspect(error).includes('card_declined')]);
          return post('second', second);
        });
        if (caught.length === 1) throw new Error('a bug');
        await client.query('INSERT INTO invoices VALUES ($1)', [id]);
      },
    });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect(caught).toEqual(Array(2).fill([declined, false, false]));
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

it.each([null, 'charge', { type: 'object' }])(
  'ignores the field schema: %j of an endpoint’s own settings',
  async (schema) => {
    const { url } = await provider(reply(200, '{"id":"a"}', json));
    expect(await fetcher()(url, { schema })).toEqual({ id: 'a' });
  },
);

it('uses the text() that a wrapper of fetch has put in place of the body that it has read', async () => {
  const response = Response.json({ id: 'a' });
  const read = await response.text();
  const wrapper = vi.spyOn(globalThis, 'fetch').mockResolvedValue(Object.assign(response, { text: async () => read }));
  onTestFinished(() => wrapper.mockRestore());
  expect(await fetcher()((await provider(reply(500))).url)).toEqual({ id: 'a' });
});

it('masks a page token in a header, but not a cursor in the query', async () => {
  const { url } = await provider(reply(400, 'made-up-secret cursor-12345'));
  const sending = fetcher()(`${url}?page_token=cursor-12345`, { headers: { 'x-page-token': 'made-up-secret' } });
  expect((await failureOf(sending)).body).toBe('*** cursor-12345');
});
