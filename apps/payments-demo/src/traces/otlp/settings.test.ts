import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { SettingsError } from '../../start/settings.ts';
import { type Collector, namesCollector, readCollector } from './settings.ts';

const prefixed = (options: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.entries(options).map(([name, value]) => [`OTEL_EXPORTER_OTLP_${name}`, value]));
const read = (options: Record<string, string>): Collector =>
  readCollector(prefixed({ ENDPOINT: 'http://a', ...options }));

it.each([
  [{}, false],
  [{ ENDPOINT: '', TRACES_ENDPOINT: ' ' }, false],
  [{ METRICS_ENDPOINT: 'http://a', PROTOCOL: 'grpc', HEADERS: 'nonsense' }, false],
  [{ ENDPOINT: 'nonsense' }, true],
  [{ TRACES_ENDPOINT: 'http://a' }, true],
])('%j names a collector: %s', (options, expected) => {
  expect(namesCollector(prefixed(options))).toBe(expected);
});

it.each([
  [{ ENDPOINT: 'http://a:4318' }, 'http://a:4318/v1/traces'],
  [{ ENDPOINT: 'http://a:4318/' }, 'http://a:4318/v1/traces'],
  [{ ENDPOINT: '"https://a/otlp/?key=1"\r' }, 'https://a/otlp/v1/traces?key=1'],
  [{ ENDPOINT: 'http://[::1]:4318', TRACES_ENDPOINT: '' }, 'http://[::1]:4318/v1/traces'],
  [{ ENDPOINT: 'nonsense', TRACES_ENDPOINT: 'http://b/spans/' }, 'http://b/spans/'],
])('%j sends to %s', (options, url) => {
  expect(read(options).url.href).toBe(url);
});

it('prefers each variable for traces, and merges the headers', () => {
  expect(
    read({
      PROTOCOL: 'grpc',
      TRACES_PROTOCOL: 'http/json',
      TIMEOUT: '1',
      TRACES_TIMEOUT: '2',
      HEADERS: 'Team=a, Authorization=Basic%20YQ==,',
      TRACES_HEADERS: 'team=100%;b',
    }),
  ).toMatchObject({ protocol: 'http/json', timeoutMs: 2, headers: { team: '100%;b', authorization: 'Basic YQ==' } });
});

it('takes a timeout of 0 as no limit', () => {
  expect(read({ TIMEOUT: '0' }).timeoutMs).toBe(2 ** 31 - 1);
});

it('moves credentials from the URL to a header', () => {
  const { url, headers } = read({ ENDPOINT: 'https://me:p%40ss@a' });
  expect([url.href, headers]).toEqual(['https://a/v1/traces', { authorization: `Basic ${btoa('me:p@ss')}` }]);
});

it.each([
  ['ENDPOINT', 'secret:4318'],
  ['ENDPOINT', 'grpc://me:secret@a:4317'],
  ['ENDPOINT', 'http://me:secret@a:99999'],
  ['ENDPOINT', 'http://secret/rest@a'],
  ['TRACES_ENDPOINT', 'http://me:1#secret@a'],
  ['HEADERS', 'Authorization: Bearer secret'],
  ['HEADERS', 'Authorization: Basic secret=='],
  ['TRACES_HEADERS', 'key=secret%0A'],
  ['PROTOCOL', 'grpc'],
  ['TIMEOUT', '5s'],
])('refuses %s=%s, naming the variable and not its value', (option, value) => {
  let refusal: unknown;
  try {
    read({ [option]: value });
  } catch (error) {
    refusal = error;
  }
  expect(refusal).toBeInstanceOf(SettingsError);
  expect((refusal as Error).message).toMatch(new RegExp(`^OTEL_EXPORTER_OTLP_${option} `));
  expect(inspect(refusal)).not.toContain('secret');
});
