import {
  attachPermit,
  type EpochStore,
  type ProduceRequest,
  type ProducerIdentity,
  type SendPermit,
  type Transport,
} from '@sendonce/producer-core/transport';
import type { Coverage } from './coverage.ts';
import type { Environment } from './environment.ts';
import type { Violation } from './evidence.ts';
import { entryIdOf, type Ledger, type LedgerEntry } from './ledger.ts';
import { readLoggedBatch } from './log-reader.ts';
import { Rng } from './rng.ts';
import type { Trace } from './trace.ts';

/** What the relays need of the run's `World`. */
interface Run extends Environment {
  readonly ledger: Ledger;
  readonly coverage: Coverage;
  readonly trace: Trace;
  report(violation: Violation): void;
}

const pauses = ['wait', 'suspend'] as const;

/** One unbroken time with the lease. */
interface Term {
  readonly number: number;
  verdict: ReturnType<SendPermit['verdict']>;
  readonly signal: AbortSignal;
  /** Whether the permit has ever allowed a withdrawal. */
  hasLapsed: boolean;
}

/** A record that was written to a connection without its permit. That is allowed only if it had failed before, and so is a probe. */
interface LateWrite {
  readonly entry: LedgerEntry;
  readonly atMs: number;
}

/**
 * Stands for the outbox relays of a run, which share their producers with the application, and offer, regain and lose their lease. It
 * checks rule C21 on what the transports write.
 */
export class Leases {
  readonly #world: Run;
  readonly #rng: Rng;
  /** The present term of each workload that has a relay. */
  readonly #terms = new Map<object, Term>();
  #termCount = 0;
  /** The producer IDs that each workload's relays have stored, by topic incarnation. */
  readonly #stored = new Map<object, Map<string, ProducerIdentity>>();
  readonly #termOf = new Map<LedgerEntry, Term>();
  readonly #lateWrites: LateWrite[] = [];

  constructor(world: Run) {
    this.#world = world;
    this.#rng = new Rng(world.runtime.fork('leases').random);
  }

  /** Returns the signal with which the relay sends these records. During an offer it sends none, so they count as the application's. */
  signalFor(workload: object, entries: readonly LedgerEntry[], gapMs: number): AbortSignal | undefined {
    const term = this.#terms.get(workload) ?? this.#begin(workload, gapMs);
    if (term.verdict !== 'send') return undefined;
    for (const entry of entries) {
      entry.term = term.number;
      this.#termOf.set(entry, term);
    }
    return term.signal;
  }

  #begin(workload: object, gapMs: number): Term {
    const { runtime, coverage, trace } = this.#world;
    const term: Term = {
      number: ++this.#termCount,
      verdict: 'send',
      signal: new AbortController().signal,
      hasLapsed: false,
    };
    const stored = this.#stored.get(workload) ?? new Map();
    this.#stored.set(workload, stored);
    attachPermit(term.signal, {
      verdict: () => term.verdict,
      epochsOf: (topic, incarnation) => this.#storeOf(term, stored, `${topic} ${incarnation}`),
    });
    this.#terms.set(workload, term);
    const change = (): void => {
      const isKept = this.#rng.chance(0.5);
      term.verdict = !isKept ? 'withdraw' : term.verdict === 'send' ? this.#rng.pick(pauses) : 'send';
      term.hasLapsed ||= term.verdict === 'suspend' || term.verdict === 'withdraw';
      coverage.add(`lease: ${term.verdict}`);
      trace.note('lease', () => `the permit says ${term.verdict}`);
      if (!isKept) this.#terms.delete(workload);
      else runtime.schedule(term.verdict === 'send' ? this.#rng.gapMs(gapMs) : this.#rng.int(10, 400), change);
    };
    runtime.schedule(this.#rng.gapMs(gapMs), change);
    return term;
  }

  /** A database that is slow, loses responses and rows, and at times may not be used. */
  #storeOf(term: Term, stored: Map<string, ProducerIdentity>, key: string): EpochStore {
    const { runtime, coverage } = this.#world;
    const write = async (identity: ProducerIdentity | null): Promise<ProducerIdentity | null> => {
      if (term.verdict !== 'send') throw new Error('The relay does not hold the lease.');
      const written = this.#rng.chance(0.1) ? null : identity;
      if (written !== null) stored.set(key, written);
      await new Promise<void>((resolve) => runtime.schedule(this.#rng.scale(1, 50), resolve));
      if (this.#rng.chance(0.1)) throw new Error('The response was lost.');
      return written;
    };
    return {
      next() {
        const last = stored.get(key);
        if (last !== undefined) coverage.add('lease: an epoch was continued');
        return write(last === undefined ? null : { ...last, epoch: last.epoch + 1 });
      },
      begin: (producerId) => write({ producerId, epoch: 8_192 }),
    };
  }

  /** Watches what one producer's transport writes. */
  wrap(transport: Transport): Transport {
    const produce: Transport['produce'] = async (brokerId, request) => {
      const entries = this.#entriesOf(request);
      let isWritten = false;
      const noteWrite = (): void => {
        isWritten = true;
        this.#written(entries);
      };
      const { beforeWrite } = request;
      if (beforeWrite === undefined) noteWrite();
      const watched = (reset: () => void): void => {
        beforeWrite!(() => {
          this.#world.coverage.add('lease: a connection was reset');
          reset();
        });
        noteWrite();
      };
      const results = await transport.produce(brokerId, { ...request, beforeWrite: beforeWrite && watched });
      if (!isWritten) this.#world.report({ property: 'a transport asks before it writes', message: 'it did not' });
      return results;
    };
    return { ...transport, produce };
  }

  #entriesOf({ partitions }: ProduceRequest): LedgerEntry[] {
    if (new Set(partitions.map(({ topic, partition }) => `${topic}-${partition}`)).size < partitions.length)
      this.#world.report({ property: 'a request names a partition once', message: 'it named one twice' });
    return partitions
      .flatMap(({ batch }) => readLoggedBatch(Buffer.from(batch)).values)
      .map((value) => this.#world.ledger.entries[entryIdOf(value)]!);
  }

  #written(entries: readonly LedgerEntry[]): void {
    for (const entry of entries) {
      const verdict = this.#termOf.get(entry)?.verdict ?? 'send';
      if (verdict !== 'send') this.#lateWrites.push({ entry, atMs: this.#world.runtime.monotonicMs() });
    }
  }

  /** Reports what has broken the rule, once the run is over. */
  check(): void {
    const { ledger, report } = this.#world;
    const blame = (property: string, { id }: LedgerEntry): void =>
      report({ property, message: `record ${id}`, entryId: id });
    for (const { entry, atMs } of this.#lateWrites) {
      const hadFailed = entry.settles > 0 ? entry.settledAtMs <= atMs : ledger.sessions[entry.session]!.crashed;
      if (!hadFailed) blame('no record is written without its permit', entry);
    }
    for (const entry of ledger.entries) {
      const isWithdrawn = entry.outcome?.kind === 'failed' && entry.outcome.code.endsWith('WITHDRAWN');
      if (isWithdrawn && !this.#termOf.get(entry)?.hasLapsed)
        blame('only a record whose permit has ended is withdrawn', entry);
    }
  }

  /** Reports the application's records that have failed, in a run whose faults cannot fail any. */
  checkDirectSends(): void {
    for (const entry of this.#world.ledger.entries) {
      if (this.#termOf.has(entry) || entry.outcome?.kind !== 'failed') continue;
      // The workload aborts a few sends itself.
      if (entry.outcome.code.startsWith('AbortError')) continue;
      const message = `record ${entry.id} failed with ${entry.outcome.code}`;
      this.#world.report({ property: 'a withdrawal fails no other record', message, entryId: entry.id });
    }
  }
}
