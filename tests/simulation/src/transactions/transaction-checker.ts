import type { Violation } from '../evidence.ts';
import type { CommittedView } from './committed-view.ts';
import type { TransactionEntry } from './transaction-ledger.ts';

export interface TransactionEvidence {
  readonly entries: readonly TransactionEntry[];
  /** By partition. */
  readonly views: readonly CommittedView[];
  /** By application: where its group continues. */
  readonly positions: ReadonlyMap<string, number>;
}

interface RecordLocation {
  readonly partition: number;
  readonly offset: number;
}

/** Holds what readers of committed records see against what the applications received. */
export function checkTransactions({ entries, views, positions }: TransactionEvidence): Violation[] {
  const violations: Violation[] = [];
  const report = (property: string, message: string): void => {
    violations.push({ property, message });
  };
  const locations = new Map<string, RecordLocation>();
  for (const [partition, { visible, open }] of views.entries()) {
    if (open.length > 0)
      report('every transaction ends', `partition ${partition} has records of ${open.join(', ')} without a marker`);
    for (const { value, offset } of visible) {
      const other = locations.get(value);
      if (other !== undefined)
        report(
          'a record is seen once',
          `"${value}" is at ${other.partition}:${other.offset} and ${partition}:${offset}`,
        );
      locations.set(value, { partition, offset });
    }
  }
  for (const entry of entries) checkWhole(entry, locations, report);
  checkOrder(entries, locations, report);
  for (const [application, position] of positions) {
    checkInputs(
      entries.filter((entry) => entry.application === application),
      position,
      locations,
      report,
    );
  }
  return violations;
}

type Report = (property: string, message: string) => void;

function checkWhole(entry: TransactionEntry, locations: ReadonlyMap<string, RecordLocation>, report: Report): void {
  const { id, outcome, mayCommit, records } = entry;
  const seen = records.filter(({ value }) => locations.has(value));
  const what = `transaction ${id} (${outcome ?? 'no word'}) shows ${seen.length} of ${records.length} records`;
  if (outcome === 'committed' && seen.length < records.length) report('what was committed is seen', what);
  if ((outcome === 'aborted' || !mayCommit) && seen.length > 0) report('what was aborted is not seen', what);
  if (seen.length > 0 && seen.length < records.length) report('a transaction is seen whole or not at all', what);
  if (outcome !== 'committed') return;
  for (const { value, partition, offset } of records) {
    const location = locations.get(value);
    // -1: stored, and no response said where.
    if (location === undefined || offset === -1) continue;
    if (location.partition !== partition || location.offset !== offset)
      report(
        'a record is where its response said',
        `"${value}" is at ${location.partition}:${location.offset}, not ${partition}:${offset}`,
      );
  }
}

/** Records of one process lie in each partition in the order in which they were sent, across its transactions. */
function checkOrder(
  entries: readonly TransactionEntry[],
  locations: ReadonlyMap<string, RecordLocation>,
  report: Report,
): void {
  const last = new Map<string, { readonly value: string; readonly offset: number }>();
  for (const { application, process, records } of entries) {
    for (const { value } of records) {
      const location = locations.get(value);
      if (location === undefined) continue;
      const line = `${application} ${process} ${location.partition}`;
      const before = last.get(line);
      if (before !== undefined && before.offset > location.offset)
        report('records are seen in the order in which they were sent', `"${value}" lies before "${before.value}"`);
      last.set(line, { value, offset: location.offset });
    }
  }
}

/** Each input has one output, up to where the group continues, and none beyond. */
function checkInputs(
  entries: readonly TransactionEntry[],
  position: number,
  locations: ReadonlyMap<string, RecordLocation>,
  report: Report,
): void {
  const outputs = new Map(Array.from({ length: position }, (_, input) => [input, 0]));
  for (const { consumed, records } of entries) {
    if (consumed === null) continue;
    const isSeen = records.some(({ value }) => locations.has(value));
    outputs.set(consumed, (outputs.get(consumed) ?? 0) + (isSeen ? 1 : 0));
  }
  for (const [input, count] of outputs) {
    if (count === (input < position ? 1 : 0)) continue;
    report(
      'offsets are committed with the records',
      `the group continues at ${position}, and input ${input} has ${count} outputs`,
    );
  }
}
