import { createServer as createHttp2Server } from 'node:http2';
import { createServer } from 'node:net';
import { inspect } from 'node:util';
import { type ReadableSpan, TracerProvider } from '@opentelemetry/sdk-trace';
import { describe, expect, it } from 'vitest';
import { SpanList } from '../../spans/span-list.ts';
import { listen, type Responder, startMockCollector } from './mock-collector.testkit.ts';
import { CollectorError, checkCollector, sendSpans } from './send-spans.ts';
import { type Collector, readCollector } from './settings.ts';

function spans(count: number): ReadableSpan[] {
  const ended = new SpanList();
  const tracer = new TracerProvider({ spanProcessors: [ended] }).getTracer('test');
  for (let index = 0; index < count; index += 1) tracer.startSpan('a span').end();
  return ended.spans;
}

/** The collector has a secret in each place that can hold one. */
const collectorAt = (origin: string, environment: Record<string, string> = {}): Collector =>
  readCollector({
    OTEL_EXPORTER_OTLP_ENDPOINT: `${origin.replace('//', '//secret:secret@')}/secret?secret`,
    OTEL_EXPORTER_OTLP_HEADERS: 'api-key=secret',
    OTEL_EXPORTER_OTLP_TIMEOUT: '60000',
    ...environment,
  });

async function messageOf(sending: Promise<void>): Promise<string> {
  const error = await sending.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(CollectorError);
  expect(inspect(error)).not.toContain('secret');
  return (error as Error).message;
}

const responding =
  (status: number, headers: Record<string, string> = {}, body: string | Buffer = ''): Responder =>
  (response) =>
    response.writeHead(status, headers).end(body);
const protobuf = { 'content-type': 'application/x-protobuf' };
const json = { 'content-type': 'application/json' };

describe('a working collector', () => {
  it.each([
    ['http/protobuf', 'application/x-protobuf'],
    ['http/json', 'application/json'],
  ])('gets every span once in %s, with the headers and credentials', async (protocol, contentType) => {
    const { origin, requests } = await startMockCollector();
    await sendSpans(collectorAt(origin, { OTEL_EXPORTER_OTLP_PROTOCOL: protocol }), spans(600));
    expect(requests.map(({ body }) => String(body).split('a span').length - 1)).toEqual([512, 88]);
    expect(requests[1]).toMatchObject({
      path: '/secret/v1/traces?secret',
      headers: { 'content-type': contentType, 'api-key': 'secret', authorization: `Basic ${btoa('secret:secret')}` },
    });
  });

  it.each<[string, Responder]>([
    ['202 and no body', responding(202)],
    ['an empty partial success', responding(200, protobuf, Buffer.from([0x0a, 0]))],
    ['JSON to protobuf', responding(200, json, '{}')],
    ['a warning', responding(200, json, '{"partialSuccess":{"rejectedSpans":"0","errorMessage":"old"}}')],
  ])('may respond with %s', async (_, respond) => {
    const { origin } = await startMockCollector(respond);
    await expect(sendSpans(collectorAt(origin), spans(1))).resolves.toBeUndefined();
  });

  it('may ask for a retry', async () => {
    const { origin, requests } = await startMockCollector((response, number) =>
      response.writeHead(number === 1 ? 429 : 200, { 'retry-after': '0' }).end(),
    );
    await sendSpans(collectorAt(origin), spans(1));
    expect(requests.map(({ body }) => body)).toEqual([requests[0]!.body, requests[0]!.body]);
  });

  it('may refuse the empty request that checks it', async () => {
    const { origin } = await startMockCollector(responding(400));
    await expect(checkCollector(collectorAt(origin))).resolves.toBeUndefined();
    expect(await messageOf(sendSpans(collectorAt(origin), spans(1)))).toContain('HTTP 400');
  });
});

describe.each([
  ['checking', checkCollector],
  ['sending', (collector: Collector) => sendSpans(collector, spans(1))],
])('%s fails, says why and quotes no secret', (_, send) => {
  it.each<[string, Responder, RegExp]>([
    ['401', responding(401, {}, 'bad key: secret'), /HTTP 401 Unauthorized\.\nCheck the credentials/],
    ['404', responding(404), /HTTP 404 Not Found\.\nThe demo appends \/v1\/traces/],
    ['500', (response) => response.writeHead(500, 'secret').end(), /HTTP 500 Internal Server Error\.\nIts log/],
    ['lasting 503', responding(503, { 'retry-after': '0' }), /HTTP 503/],
    ['a retry after an hour', responding(429, { 'retry-after': '3600' }), /HTTP 429/],
    ['a redirect', responding(302, { location: '/secret' }), /HTTP 302.*\n.*final URL/],
    ['a web page', responding(200, { 'content-type': 'text/html' }, '<html>'), /200 OK, but not in OTLP\.\n.*4318/],
    ['spans rejected in protobuf', responding(200, protobuf, Buffer.from([0x0a, 2, 0x08, 3])), /rejected 3 /],
    [
      'spans rejected in JSON',
      responding(200, json, '{"partialSuccess":{"rejectedSpans":"3","errorMessage":"secret"}}'),
      /rejected 3 /,
    ],
    ['a closed connection', (response) => response.destroy(), /without an HTTP\/1\.1 response/],
  ])('for %s', async (_, respond, message) => {
    const { origin } = await startMockCollector(respond);
    expect(await messageOf(send(collectorAt(origin)))).toMatch(message);
  });

  it.each<[string, Responder]>([
    ['never responds', () => {}],
    ['never ends its response', (response) => response.write('{')],
  ])('for a server that %s', async (_, respond) => {
    const { origin } = await startMockCollector(respond);
    const collector = collectorAt(origin, { OTEL_EXPORTER_OTLP_TIMEOUT: '100' });
    expect(await messageOf(send(collector))).toContain(`${origin} did not respond within 100 ms`);
  });

  it('for a closed port', async () => {
    const server = createServer();
    const origin = await listen(server);
    await server[Symbol.asyncDispose]();
    expect(await messageOf(send(collectorAt(origin)))).toContain(`${origin} refused the connection`);
  });

  it('for a port that has only HTTP/2, as gRPC does', async () => {
    const origin = await listen(createHttp2Server());
    expect(await messageOf(send(collectorAt(origin)))).toMatch(/without an HTTP\/1\.1 response.*\n.*gRPC \(4317\)/);
  });

  it('for https:// on a plain port', async () => {
    const { origin } = await startMockCollector();
    expect(await messageOf(send(collectorAt(origin.replace('http', 'https'))))).toMatch(/TLS handshake.*\n.*http:\/\//);
  });
});

it('stops at the first batch that fails, and says how many spans were accepted', async () => {
  const { origin, requests } = await startMockCollector((response, number) =>
    response.writeHead(number === 1 ? 200 : 500).end(),
  );
  expect(await messageOf(sendSpans(collectorAt(origin), spans(1_500)))).toContain('after it had accepted 512 spans');
  expect(requests).toHaveLength(2);
});
