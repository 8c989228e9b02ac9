import type { Runtime } from '@sendonce/foundation';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { readSettings } from '@sendonce/producer-core/internal';

/** Stands for a retention that cannot be read. It is half of Kafka's default. */
const assumedMs = 3.5 * 86_400_000;
/** A topic's settings are read again after this time, so that a raised retention is noticed. */
const freshForMs = 60_000;

export interface Retention {
  /** How long Kafka keeps a record. It is infinite if age deletes none. */
  readonly ms: number;
  readonly isAssumed: boolean;
}

/** Reads how long topics keep their records. It sends a request only when asked, so a consumer whose events never wait sends none. */
export class Retentions {
  readonly #transport: ProtocolTransport;
  readonly #runtime: Runtime;
  readonly #known = new Map<string, Retention>();
  readonly #reads = new Map<string, { readonly atMs: number; readonly done: Promise<void> }>();

  constructor(transport: ProtocolTransport, runtime: Runtime) {
    this.#transport = transport;
    this.#runtime = runtime;
  }

  /** Returns `null` until the topic's first `refresh` has ended. */
  of(topic: string): Retention | null {
    return this.#known.get(topic) ?? null;
  }

  /** Reads the topic's retention, unless that was done lately. Never rejects. */
  refresh(topic: string): Promise<void> {
    const atMs = this.#runtime.monotonicMs();
    const last = this.#reads.get(topic);
    if (last !== undefined && atMs - last.atMs < freshForMs) return last.done;
    const done = this.#read(topic);
    this.#reads.set(topic, { atMs, done });
    return done;
  }

  async #read(topic: string): Promise<void> {
    const settings = await readSettings(this.#transport, topic, ['retention.ms', 'cleanup.policy']);
    const ms = Number(settings.get('retention.ms')?.value ?? Number.NaN);
    if (Number.isNaN(ms)) this.#known.set(topic, this.of(topic) ?? { ms: assumedMs, isAssumed: true });
    else {
      const deletes = ms >= 0 && settings.get('cleanup.policy')?.value?.includes('delete') !== false;
      this.#known.set(topic, { ms: deletes ? ms : Number.POSITIVE_INFINITY, isAssumed: false });
    }
  }
}
