import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { JsonTraceSerializer, ProtobufTraceSerializer } from '@opentelemetry/otlp-transformer';
import type { ReadableSpan } from '@opentelemetry/sdk-trace';
import {
  type CollectorResponse,
  type Problem,
  problemOfError,
  problemOfResponse,
  problemOfTimeout,
  retryDelayMs,
} from './outcomes.ts';
import type { Collector } from './settings.ts';

// The demo must know whether its spans have arrived, and OpenTelemetry's exporters cannot tell it. They report success for a web page
// and for rejected spans, retry a closed port until their timeout, and replace a malformed URL with localhost.
// So this file posts what their serializers write. A service should use the exporters.

/** This is the default of OpenTelemetry's SDKs, so collectors accept it. */
const spansPerBatch = 512;
const attemptsPerBatch = 5;
const encodings = {
  'http/protobuf': { serializer: ProtobufTraceSerializer, contentType: 'application/x-protobuf' },
  'http/json': { serializer: JsonTraceSerializer, contentType: 'application/json' },
} as const;

/** The collector has not accepted every span. */
export class CollectorError extends Error {
  override readonly name = 'CollectorError';
  readonly code: Problem['code'];

  constructor({ url, variable }: Collector, { code, what, advice }: Problem, acceptedSpans: number) {
    const progress =
      acceptedSpans === 0 ? '' : `, after it had accepted ${acceptedSpans.toLocaleString('en-US')} spans`;
    super(`${url.origin} ${what}${progress}.\n${advice}\nTo use the demo’s own Zipkin instead, unset ${variable}.`);
    this.code = code;
  }
}

/**
 * Sends a batch without spans, so that a wrong setting is reported before the spans are made.
 * @throws {CollectorError}
 */
export async function checkCollector(collector: Collector): Promise<void> {
  const problem = await sendBatch(collector, []);
  // OTLP only recommends accepting an empty request, so a working collector may call it a bad one.
  if (problem !== null && problem.status !== 400) throw new CollectorError(collector, problem, 0);
}

/**
 * Sends the spans in batches, and resolves when the collector has accepted all of them.
 * @throws {CollectorError} for the first batch that it does not accept.
 */
export async function sendSpans(collector: Collector, spans: readonly ReadableSpan[]): Promise<void> {
  for (let accepted = 0; accepted < spans.length; accepted += spansPerBatch) {
    const problem = await sendBatch(collector, spans.slice(accepted, accepted + spansPerBatch));
    if (problem !== null) throw new CollectorError(collector, problem, accepted);
  }
}

async function sendBatch(collector: Collector, spans: ReadableSpan[]): Promise<Problem | null> {
  const batch = encodings[collector.protocol].serializer.serializeRequest(spans)!;
  const deadlineMs = performance.now() + collector.timeoutMs;
  const signal = AbortSignal.timeout(collector.timeoutMs);
  try {
    for (let attempt = 1; ; attempt += 1) {
      const response = await post(collector, batch, signal);
      const delayMs = retryDelayMs(response);
      if (delayMs === null || attempt === attemptsPerBatch || performance.now() + delayMs >= deadlineMs)
        return problemOfResponse(response, collector);
      await sleep(delayMs);
    }
  } catch (error) {
    return signal.aborted ? problemOfTimeout(collector) : problemOfError(error, collector);
  }
}

async function post(
  { url, protocol, headers }: Collector,
  batch: Uint8Array,
  signal: AbortSignal,
): Promise<CollectorResponse> {
  const request = url.protocol === 'https:' ? httpsRequest : httpRequest;
  // The chaos run blocks the event loop for seconds, so Node would reuse a connection that the collector has closed meanwhile.
  const ownHeaders = { connection: 'close', 'content-type': encodings[protocol].contentType };
  const options = { method: 'POST', headers: { ...headers, ...ownHeaders }, signal };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, options, resolve).on('error', reject).end(batch);
  });
  return {
    status: response.statusCode ?? 0,
    contentType: response.headers['content-type'] ?? '',
    retryAfter: response.headers['retry-after'] ?? '',
    body: await buffer(response),
  };
}
