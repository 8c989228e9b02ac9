import type { ConsumerMessage, TopicPartition } from '@sendonce/consumer';
import type { MemoryCluster, PartitionHandle } from '@sendonce/transport-memory';
import type { Violation } from '../evidence.ts';
import { readLoggedBatch } from '../log-reader.ts';
import type { Trace } from '../trace.ts';
import { type LedgerRecord, PartitionLedger } from './partition-ledger.ts';
import type { ConsumingPlan } from './plan.ts';

/** The end of a transaction takes an offset, and needs no handler. */
const marker: LedgerRecord = { id: -1, key: null, handled: 0, isSkipped: true, wasTruncated: false };

/** What was produced and what handlers did with it, checked as it happens. Shares no code with the consumer. */
export class MessageLedger {
  readonly violations: Violation[] = [];
  readonly #plan: ConsumingPlan;
  readonly #cluster: MemoryCluster;
  readonly #trace: Trace;
  /** By id. */
  readonly #records: LedgerRecord[] = [];
  readonly #topics = new Map<string, PartitionLedger[]>();
  repeats = 0;

  constructor(plan: ConsumingPlan, cluster: MemoryCluster, trace: Trace) {
    this.#trace = trace;
    this.#plan = plan;
    this.#cluster = cluster;
    for (const topic of plan.topics) {
      this.#topics.set(topic, []);
      for (let count = 0; count < plan.partitions; count++) this.addPartition(topic, plan.from === 'earliest');
    }
  }

  report(property: string, message: string): void {
    this.violations.push({ property, message });
    this.#trace.note('VIOLATION', () => `${property}: ${message}`);
  }

  partitionsOf(topics: readonly string[]): PartitionLedger[] {
    return topics.flatMap((topic) => this.#topics.get(topic)!);
  }

  partition({ topic, partition }: TopicPartition): PartitionLedger {
    return this.#topics.get(topic)![partition]!;
  }

  /** Unless `isReadWhole`, the group's first commit says where it begins. */
  addPartition(topic: string, isReadWhole: boolean): void {
    const partitions = this.#topics.get(topic)!;
    const partition = partitions.length;
    partitions.push(
      new PartitionLedger(
        { topic, partition },
        {
          requiredFrom: isReadWhole ? 0 : Number.POSITIVE_INFINITY,
          isTransactional: this.#plan.effects === 'transactions',
        },
        (from) => idsIn(this.#cluster.partition(topic, partition), from).map((id) => this.#records[id] ?? marker),
        ({ property, message }) => this.report(property, message),
      ),
    );
  }

  /** Returns the value of a record that is about to be produced. */
  produces(key: string | null): string {
    const id = this.#records.length;
    this.#records.push({ id, key, handled: 0, isSkipped: false, wasTruncated: false });
    return String(id);
  }

  begins(member: string, message: ConsumerMessage): void {
    const { style, from, history } = this.#plan;
    const record = this.#recordOf(message);
    const partition = this.partition(message);
    partition.begins(member, Number(message.offset), record, style === 'by key');
    if (from === 'latest' && record.id < history)
      this.report(
        "from: 'latest' skips what was written before the group began",
        `${member} began ${partition.name}:${message.offset}`,
      );
  }

  ends(message: ConsumerMessage): void {
    this.partition(message).outcomes++;
    if (this.#recordOf(message).handled++ > 0) this.repeats++;
  }

  skips(message: ConsumerMessage): void {
    this.partition(message).outcomes++;
    this.#recordOf(message).isSkipped = true;
  }

  checkHandledOnce(): void {
    const repeated = this.#records.find(({ handled }) => handled > 1);
    if (repeated === undefined) return;
    this.report(
      'H5 where members come and go in order, nothing is handled twice',
      `record ${repeated.id} was handled ${repeated.handled} times`,
    );
  }

  /** `effects`: the record's value for each committed effect. The first required record of `topics` that has none and was not skipped. */
  missingEffect(topics: readonly string[], effects: readonly string[]): Violation | null {
    const ids = new Set(effects.map(Number));
    for (const { name, required } of this.partitionsOf(topics)) {
      const missing = required.find(({ id, isSkipped }) => !isSkipped && !ids.has(id));
      if (missing !== undefined)
        return { property: 'every message has its effect', message: `record ${missing.id} of ${name} has none` };
    }
    return null;
  }

  checkEffectsOnce(effects: readonly string[]): void {
    const seen = new Set<string>();
    for (const value of effects) {
      // To Kafka's transactions, a record that is written again after a truncation is another one. Its idempotency key is the same.
      const mayRepeat = this.#plan.effects === 'transactions' && this.#records[Number(value)]!.wasTruncated;
      if (seen.has(value) && !mayRepeat) this.report('no effect is committed twice', `that of record ${value} is`);
      seen.add(value);
    }
  }

  #recordOf({ value }: ConsumerMessage): LedgerRecord {
    return this.#records[Number(String(value))]!;
  }
}

/** The ids of the records from an offset to the high watermark. A marker's is not a number. */
function idsIn(handle: PartitionHandle, from: number): number[] {
  // Without a leader the handle shows the longest log, which may have diverged. The last in-sync replica will lead with all of its own.
  const lastInSync = handle.leader < 0 ? handle.isr[0] : undefined;
  const end = lastInSync === undefined ? handle.highWatermark : Number.POSITIVE_INFINITY;
  if (end <= from) return [];
  const batches = handle.batches(lastInSync);
  const first = batches.findLastIndex((bytes) => bytes.readBigInt64BE(0) <= from);
  return batches
    .slice(first)
    .map(readLoggedBatch)
    .flatMap(({ baseOffset, values }) => values.slice(Math.max(0, from - baseOffset), Math.max(0, end - baseOffset)))
    .map(Number);
}
