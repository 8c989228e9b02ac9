import { validateHeaderName, validateHeaderValue } from 'node:http';
import { unescape as percentDecoded } from 'node:querystring';
import { SettingsError, unquoted } from '../../start/settings.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** Where and how spans are sent, as OpenTelemetry's standard variables say. */
export interface Collector {
  /** The variable that has the endpoint. */
  readonly variable: string;
  /** Only the origin may be printed, since some vendors put a token in the path or the query. */
  readonly url: URL;
  readonly protocol: 'http/protobuf' | 'http/json';
  /** The names are in lower case. The values may be secrets. */
  readonly headers: Readonly<Record<string, string>>;
  /** The limit for one batch of spans, including its retries. */
  readonly timeoutMs: number;
}

interface Variable {
  readonly name: string;
  readonly value: string;
}

export const baseEndpointVariable = 'OTEL_EXPORTER_OTLP_ENDPOINT';
const defaultTimeoutMs = 5_000;
const longestTimerMs = 2 ** 31 - 1;

/** Returns the general variable and then the one for traces, which takes precedence. An empty variable counts as unset. */
function variablesOf(environment: Environment, option: string): Variable[] {
  return [`OTEL_EXPORTER_OTLP_${option}`, `OTEL_EXPORTER_OTLP_TRACES_${option}`]
    .map((name) => ({ name, value: unquoted(environment[name] ?? '') }))
    .filter(({ value }) => value !== '');
}

export function namesCollector(environment: Environment): boolean {
  return variablesOf(environment, 'ENDPOINT').length > 0;
}

/** @throws {SettingsError} naming the variable. No value is shown, since it may hold a secret. */
export function readCollector(environment: Environment): Collector {
  const endpoint = variablesOf(environment, 'ENDPOINT').at(-1) ?? { name: baseEndpointVariable, value: '' };
  const protocol = variablesOf(environment, 'PROTOCOL').at(-1);
  const timeout = variablesOf(environment, 'TIMEOUT').at(-1);
  const url = urlOf(endpoint);
  const headers = Object.fromEntries([
    ...credentialsOf(url),
    ...variablesOf(environment, 'HEADERS').flatMap(headersOf),
  ]);
  url.username = '';
  url.password = '';
  return {
    variable: endpoint.name,
    url,
    protocol: protocol === undefined ? 'http/protobuf' : protocolOf(protocol),
    headers,
    timeoutMs: timeout === undefined ? defaultTimeoutMs : timeoutOf(timeout),
  };
}

function urlOf({ name, value }: Variable): URL {
  const url = /^https?:\/\//i.test(value) ? URL.parse(value) : null;
  if (url === null)
    throw new SettingsError(
      `${name} must be a URL that begins with http:// or https://, such as http://localhost:4318.`,
    );
  // In `http://to/ken@host`, a part of the secret would be taken for the host, looked up and printed.
  if (`${url.pathname}${url.search}${url.hash}`.includes('@'))
    throw new SettingsError(
      `${name} has an @ after a /, ? or #. Percent-encode these characters in credentials, and @ in a path.`,
    );
  if (name === baseEndpointVariable) url.pathname = `${url.pathname.replace(/\/+$/, '')}/v1/traces`;
  return url;
}

function credentialsOf({ username, password }: URL): [string, string][] {
  if (username === '' && password === '') return [];
  return [['authorization', `Basic ${Buffer.from(percentDecoded(`${username}:${password}`)).toString('base64')}`]];
}

function headersOf({ name, value }: Variable): [string, string][] {
  const pairs = value.split(',').filter((pair) => pair.trim() !== '');
  return pairs.map((pair) => {
    const [, header = '', encoded = ''] = /^([^=]*)=(.*)$/s.exec(pair) ?? [];
    const entry: [string, string] = [header.trim().toLowerCase(), percentDecoded(encoded.trim())];
    try {
      validateHeaderName(entry[0]);
      validateHeaderValue(...entry);
    } catch {
      // Node's error is left out, since it can quote the secret.
      throw new SettingsError(`${name} must be HTTP headers as NAME=VALUE, with commas between them.`);
    }
    return entry;
  });
}

function protocolOf({ name, value }: Variable): Collector['protocol'] {
  const protocol = value.toLowerCase();
  if (protocol === 'http/protobuf' || protocol === 'http/json') return protocol;
  throw new SettingsError(
    `${name} must be http/protobuf or http/json. The demo does not use gRPC, so it needs the collector’s HTTP port, usually 4318.`,
  );
}

/** In OpenTelemetry's specification, 0 means no limit. */
function timeoutOf({ name, value }: Variable): number {
  if (!/^\d+$/.test(value)) throw new SettingsError(`${name} must be a whole number of milliseconds.`);
  return Math.min(Number(value) || longestTimerMs, longestTimerMs);
}
