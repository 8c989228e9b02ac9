import { STATUS_CODES } from 'node:http';
import { type IExportTraceServiceResponse, ProtobufTraceSerializer } from '@opentelemetry/otlp-transformer';
import { baseEndpointVariable, type Collector } from './settings.ts';

// This file decides whether a collector has accepted a batch, and what to tell the user if it has not.
// No text quotes the response or an error's message, since either can repeat a header or the URL.

export interface CollectorResponse {
  readonly status: number;
  readonly contentType: string;
  readonly retryAfter: string;
  readonly body: Buffer;
}

/** Why a batch was not accepted. */
export interface Problem {
  readonly code: 'NO_RESPONSE' | 'NOT_OTLP' | 'REFUSED';
  /** Continues a sentence whose subject is the collector. */
  readonly what: string;
  readonly advice: string;
  /** The HTTP status, if that is the problem. */
  readonly status?: number;
}

const portAdvice =
  'Use the port for OTLP over HTTP, usually 4318, and not that for gRPC (4317) or for the tracer’s web page.';
const logAdvice = 'Its log may say why.';
/** OTLP asks a client to retry after these statuses. */
const retriableStatuses = [429, 502, 503, 504];
const defaultRetryDelayMs = 1_000;

/** Returns how long to wait before the batch is sent again, or `null` if the response is final. */
export function retryDelayMs({ status, retryAfter }: CollectorResponse): number | null {
  if (!retriableStatuses.includes(status)) return null;
  return /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1_000 : defaultRetryDelayMs;
}

/** Returns `null` if the collector has accepted every span of the batch. */
export function problemOfResponse(response: CollectorResponse, collector: Collector): Problem | null {
  const { status } = response;
  const what = `responded with HTTP ${status} ${STATUS_CODES[status] ?? ''}`.trimEnd();
  if (status < 200 || status > 299) return { code: 'REFUSED', what, advice: adviceFor(status, collector), status };
  const result = decoded(response);
  if (result === null) return { code: 'NOT_OTLP', what: `${what}, but not in OTLP`, advice: portAdvice };
  const rejected = Number(result.partialSuccess?.rejectedSpans ?? 0);
  return rejected > 0 ? { code: 'REFUSED', what: `rejected ${rejected} of a batch’s spans`, advice: logAdvice } : null;
}

/** Returns `null` for anything but an OTLP response. Jaeger's web page, for example, responds to every path with 200 and HTML. */
function decoded({ contentType, body }: CollectorResponse): IExportTraceServiceResponse | null {
  if (body.length === 0) return {};
  try {
    if (/protobuf/i.test(contentType)) return ProtobufTraceSerializer.deserializeResponse(body);
    const value: unknown = JSON.parse(body.toString('utf8'));
    return typeof value === 'object' ? value : null;
  } catch {
    return null;
  }
}

function adviceFor(status: number, { variable, url }: Collector): string {
  if (status === 401 || status === 403) return 'Check the credentials in OTEL_EXPORTER_OTLP_HEADERS or in the URL.';
  if (status >= 300 && status < 400) return `The demo follows no redirect, so set ${variable} to the final URL.`;
  if (status === 404 || status === 405) {
    const path =
      variable === baseEndpointVariable
        ? `The demo appends /v1/traces to ${variable}`
        : `${variable} needs the whole path, usually /v1/traces`;
    return url.pathname.endsWith('/v1/traces/v1/traces') ? `${path}, so leave that out.` : `${path}. ${portAdvice}`;
  }
  if (status === 415) return `Check OTEL_EXPORTER_OTLP_PROTOCOL. ${portAdvice}`;
  return logAdvice;
}

export function problemOfTimeout({ timeoutMs }: Collector): Problem {
  return {
    code: 'NO_RESPONSE',
    what: `did not respond within ${timeoutMs} ms`,
    advice: `${portAdvice} If it is only slow, raise OTEL_EXPORTER_OTLP_TIMEOUT.`,
  };
}

export function problemOfError(error: unknown, { variable }: Collector): Problem {
  const { code = 'unknown error' } = error as NodeJS.ErrnoException;
  // A gRPC server responds in HTTP/2, or closes the connection. Which of the two the client notices first is a race.
  if (/^HPE_|^ECONNRESET$|^EPIPE$/.test(code))
    return {
      code: 'NOT_OTLP',
      what: `ended the connection without an HTTP/1.1 response (${code})`,
      advice: `${portAdvice} Also check whether it needs https://.`,
    };
  if (/^EPROTO$|SSL|TLS|CERT|SIGNATURE/.test(code))
    return {
      code: 'NO_RESPONSE',
      what: `failed the TLS handshake (${code})`,
      advice: 'Check whether it needs http://. For a private certificate authority, set NODE_EXTRA_CA_CERTS.',
    };
  return {
    code: 'NO_RESPONSE',
    what: code === 'ECONNREFUSED' ? `refused the connection (${code})` : `could not be reached (${code})`,
    advice: `Check that it runs, and that ${variable} has its host and port.`,
  };
}
