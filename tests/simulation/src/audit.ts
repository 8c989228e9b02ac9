/** A record that was handed to a producer, and what its sender received. */
export interface ReportedRecord {
  readonly id: string;
  readonly outcome: 'acknowledged' | 'not-stored' | 'unknown' | 'pending';
  /** Where the producer said it is stored; absent when it was not acknowledged, or the client does not say. */
  readonly partition?: number;
  /** -1n: stored, but no response said where. */
  readonly offset?: bigint;
}

/** A record as it was read back from the log. */
export interface FoundRecord {
  readonly id: string;
  readonly partition: number;
  readonly offset: bigint;
}

/** The result of an audit: each list has the ids of the records that violate one guarantee. */
export interface Audit {
  readonly sent: number;
  readonly acknowledged: number;
  readonly failed: number;
  readonly pending: number;
  readonly stored: number;
  /** Stored again after the first time; once for each copy. */
  readonly duplicates: readonly string[];
  /** Acknowledged, and not in the log. */
  readonly lost: readonly string[];
  /** Acknowledged with an offset at which the log holds something else. */
  readonly misplaced: readonly string[];
  /** Acknowledged, and stored behind one of its partition that was sent later. */
  readonly outOfOrder: readonly string[];
  /** Reported as certainly not stored, and stored all the same. */
  readonly falselyFailed: readonly string[];
  /** In the log, and never sent. */
  readonly strangers: readonly string[];
}

/**
 * Compares what the senders of a producer received with what the log holds. `reported` is in the order of the calls. Shares no code
 * with any producer or broker.
 */
export function audit(reported: readonly ReportedRecord[], found: readonly FoundRecord[]): Audit {
  const stored = new Set<string>();
  const idAt = new Map<string, string>();
  const duplicates: string[] = [];
  for (const { id, partition, offset } of found) {
    if (stored.has(id)) duplicates.push(id);
    stored.add(id);
    idAt.set(`${partition}:${offset}`, id);
  }

  const acknowledged = reported.filter(({ outcome }) => outcome === 'acknowledged');
  const callOf = new Map(acknowledged.map(({ id }, call) => [id, call]));
  const logs = Map.groupBy(
    found.filter(({ id }) => callOf.has(id)),
    ({ partition }) => partition,
  );
  const outOfOrder = [...logs.values()].flatMap((log) =>
    misordered(log.toSorted(byOffset), ({ id }) => callOf.get(id)!).map(({ record }) => record.id),
  );
  const pending = reported.filter(({ outcome }) => outcome === 'pending').length;
  const sentIds = new Set(reported.map(({ id }) => id));
  return {
    sent: reported.length,
    acknowledged: acknowledged.length,
    failed: reported.length - acknowledged.length - pending,
    pending,
    stored: found.length,
    duplicates,
    lost: idsOf(acknowledged.filter(({ id }) => !stored.has(id))),
    misplaced: idsOf(
      acknowledged.filter(
        ({ id, partition, offset }) =>
          offset !== undefined && offset >= 0n && idAt.get(`${partition}:${offset}`) !== id,
      ),
    ),
    outOfOrder,
    falselyFailed: idsOf(reported.filter(({ id, outcome }) => outcome === 'not-stored' && stored.has(id))),
    strangers: [...stored].filter((id) => !sentIds.has(id)),
  };
}

/**
 * The records of one log that lie behind one that was sent later, each with that one. `log` is in the log's order, and `callOf`
 * counts the calls. Of a record that is there several times only the first counts: the copies are reported elsewhere.
 */
export function misordered<T>(log: readonly T[], callOf: (record: T) => number): { record: T; behind: T }[] {
  const seen = new Set<number>();
  const found: { record: T; behind: T }[] = [];
  let newest: T | undefined;
  for (const record of log) {
    const call = callOf(record);
    if (seen.has(call)) continue;
    seen.add(call);
    if (newest !== undefined && call < callOf(newest)) found.push({ record, behind: newest });
    else newest = record;
  }
  return found;
}

function byOffset(one: FoundRecord, other: FoundRecord): number {
  return one.offset < other.offset ? -1 : 1;
}

function idsOf(records: readonly ReportedRecord[]): string[] {
  return records.map(({ id }) => id);
}
