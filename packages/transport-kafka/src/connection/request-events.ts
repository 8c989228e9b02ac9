import type { Runtime } from '@sendonce/foundation';
import type { Call } from './api-call.ts';

/** A request that was written to a connection. */
export interface SentRequest {
  /** The broker, as `host:port`. */
  readonly address: string;
  readonly apiKey: number;
  readonly apiName: string;
  readonly apiVersion: number;
  readonly correlationId: number;
  /** How long the request waited for a connection. */
  readonly queuedMs: number;
  /** The time since it was written. */
  readonly durationMs: number;
}

/** What `onRequest` receives. SASL requests are not reported. */
export type RequestEvent =
  /** The response arrived. */
  | (SentRequest & { readonly kind: 'completed'; readonly responseBytes: number })
  /** No response arrived in time, and the connection was dropped. */
  | (SentRequest & { readonly kind: 'timed-out' })
  /** The number of requests that wait for an open, writable connection has changed. */
  | { readonly kind: 'queue-size'; readonly address: string; readonly queueSize: number };

/** Reports the requests of one link. */
export class RequestEvents {
  readonly #listener: (event: RequestEvent) => void;
  readonly #address: string;
  readonly #runtime: Runtime;
  readonly #queuedAtMs = new WeakMap<Call, number>();
  readonly #sentAtMs = new WeakMap<Call, number>();
  #queueSize = 0;

  constructor(listener: (event: RequestEvent) => void, address: string, runtime: Runtime) {
    this.#listener = listener;
    this.#address = address;
    this.#runtime = runtime;
  }

  queued(call: Call, queueSize: number): void {
    this.#queuedAtMs.set(call, this.#runtime.monotonicMs());
    this.queueSizeIs(queueSize);
  }

  queueSizeIs(queueSize: number): void {
    if (queueSize !== this.#queueSize) this.#emit({ kind: 'queue-size', address: this.#address, queueSize });
    this.#queueSize = queueSize;
  }

  sent(call: Call): void {
    this.#sentAtMs.set(call, this.#runtime.monotonicMs());
  }

  completed(call: Call, responseBytes: number): void {
    this.#emit({ kind: 'completed', ...this.#describe(call), responseBytes });
  }

  timedOut(call: Call): void {
    this.#emit({ kind: 'timed-out', ...this.#describe(call) });
  }

  #describe(call: Call): SentRequest {
    const sentAtMs = this.#sentAtMs.get(call)!;
    return {
      address: this.#address,
      apiKey: call.api.key,
      apiName: call.api.name,
      apiVersion: call.version,
      correlationId: call.correlationId,
      queuedMs: sentAtMs - (this.#queuedAtMs.get(call) ?? sentAtMs),
      durationMs: this.#runtime.monotonicMs() - sentAtMs,
    };
  }

  /** In a microtask, so that a listener that throws or uses the transport cannot disturb the connection. */
  #emit(event: RequestEvent): void {
    Promise.resolve(event)
      .then(this.#listener)
      .catch(() => {});
  }
}
