import { misordered } from './audit.ts';
import type { Evidence, FormerIncarnation, PartitionEvidence, Violation } from './evidence.ts';
import { entryIdOf, type LedgerEntry } from './ledger.ts';
import { checkProducerState, checkReplicas } from './replica-checks.ts';

interface Position {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly incarnation: number;
  readonly createdAtMs: number;
  readonly deletedAtMs: number;
}

/**
 * Compares what callers received with what the logs hold. Shares no code with producer or broker: it knows values, offsets and
 * what a Kafka log looks like, and nothing of how the promise is kept.
 */
export function checkEvidence(evidence: Evidence): Violation[] {
  const violations: Violation[] = [...evidence.observed];
  const positions = findRecords(evidence, violations);
  for (const entry of evidence.entries) {
    checkSettled(evidence, entry, violations);
    checkStored(evidence, entry, positions[entry.id] ?? [], violations);
  }
  checkOrder(evidence, positions, violations);
  if (evidence.mode === 'unclean') checkCutLogs(evidence, violations);
  if (evidence.topicIds) checkRecreations(evidence, positions, violations);
  for (const former of evidence.formerIncarnations) checkOffsets(former, violations);
  for (const partition of evidence.partitions) {
    checkReportedLoss(evidence, partition, positions, violations);
    checkOffsets(partition, violations);
    checkReplicas(partition, violations);
    checkProducerState(partition, violations);
  }
  return violations;
}

/** Where each entry's record is or was stored: expected once in each incarnation of its topic. */
function findRecords(
  { entries, formerIncarnations, partitions }: Evidence,
  violations: Violation[],
): (Position[] | undefined)[] {
  const positions: (Position[] | undefined)[] = new Array(entries.length);
  const present = partitions.map((each) => ({ ...each, deletedAtMs: Number.POSITIVE_INFINITY }));
  for (const { batches, ...incarnation } of [...formerIncarnations, ...present]) {
    const { topic } = incarnation;
    for (const { baseOffset, values } of batches) {
      for (const [index, value] of values.entries()) {
        const id = entryIdOf(value);
        const entry = entries[id];
        const position = { ...incarnation, offset: baseOffset + index };
        if (entry === undefined || entry.value !== value || entry.topic !== topic) {
          violations.push({
            property: 'nothing is stored that was not sent',
            message: `${describePosition(position)} holds "${value.slice(0, 40)}"`,
          });
          continue;
        }
        const known = positions[id];
        if (known === undefined) positions[id] = [position];
        else known.push(position);
      }
    }
  }
  return positions;
}

function checkSettled({ sessions }: Evidence, entry: LedgerEntry, violations: Violation[]): void {
  const { crashed, frozenUntilMs, settleWithinMs } = sessions[entry.session]!;
  if (entry.settles > 1) {
    violations.push({
      property: 'every send settles exactly once',
      message: `${describe(entry)} settled ${entry.settles} times`,
      entryId: entry.id,
    });
  }
  if (entry.settles === 0 && !crashed) {
    violations.push({
      property: 'every send settles exactly once',
      message: `${describe(entry)} never settled`,
      entryId: entry.id,
    });
  }
  // Whether or not anything responds. A process that was frozen has all its time before it again: its timers can only have begun late.
  const dueAtMs = Math.max(frozenUntilMs, entry.sentAtMs) + settleWithinMs;
  if (entry.settledAtMs > dueAtMs) {
    violations.push({
      property: 'every send settles within its time',
      message: `${describe(entry)} settled ${Math.round(entry.settledAtMs - dueAtMs)} ms too late, at ${entry.settledAtMs} ms`,
      entryId: entry.id,
    });
  }
}

function checkStored(
  evidence: Evidence,
  entry: LedgerEntry,
  positions: readonly Position[],
  violations: Violation[],
): void {
  const { outcome } = entry;
  const report = (property: string, problem: string): void => {
    const stored = positions.length === 0 ? 'nowhere' : positions.map(describePosition).join(' and ');
    violations.push({ property, message: `${describe(entry)} ${problem}; stored at ${stored}`, entryId: entry.id });
  };
  const { idempotence } = evidence.sessions[entry.session]!;
  const incarnations = positions
    .filter((position) => !isUnguarded(evidence, entry, position))
    .map(({ incarnation }) => incarnation);
  if (idempotence && new Set(incarnations).size < incarnations.length)
    report('nothing is stored twice', 'is stored more than once');
  if (outcome === null) return;
  if (outcome.kind === 'failed') {
    const isThere = (position: Position): boolean => !mayBeForgotten(evidence, entry, position);
    if (outcome.deliveryStatus === 'not-stored' && positions.some(isThere)) {
      report('failed as not stored means absent', `failed as not stored (${outcome.code})`);
    }
    return;
  }
  if (positions.length === 0) {
    // What an unclean election lost is counted per partition.
    if (evidence.mode === 'clean' || (evidence.mode === 'by-name' && outcome.offset >= 0))
      report('acknowledged means stored', 'was acknowledged');
    return;
  }
  const cameBack = positions.some(({ createdAtMs }) => createdAtMs > entry.settledAtMs);
  if (evidence.topicIds && cameBack) {
    report('what was acknowledged is not sent to the recreated topic', `was acknowledged at ${entry.settledAtMs} ms`);
  }
  if (outcome.offset < 0) return;
  const isThere = positions.some(
    ({ partition, offset }) => partition === outcome.partition && offset === outcome.offset,
  );
  if (!isThere && evidence.mode !== 'unclean') {
    report(
      'acknowledged means stored at the offset of the response',
      `was acknowledged at ${outcome.partition}:${outcome.offset}`,
    );
  }
}

/** Where nothing says that another topic has taken the name, what is said about a record is said of the log that is there. */
function mayBeForgotten({ topicIds }: Evidence, { settledAtMs }: LedgerEntry, { deletedAtMs }: Position): boolean {
  return !topicIds && deletedAtMs <= settledAtMs;
}

/** Acknowledged records of one session and one partition lie in the order of the calls, in each incarnation of the topic. */
function checkOrder(
  evidence: Evidence,
  positions: readonly (readonly Position[] | undefined)[],
  violations: Violation[],
): void {
  const { entries, sessions } = evidence;
  const logs = new Map<string, { readonly entry: LedgerEntry; readonly position: Position }[]>();
  for (const entry of entries) {
    if (entry.outcome?.kind !== 'acknowledged' || !sessions[entry.session]!.idempotence) continue;
    for (const position of positions[entry.id] ?? []) {
      if (isUnguarded(evidence, entry, position)) continue;
      const key = `${entry.session} ${position.topic} ${position.partition} ${position.incarnation}`;
      const log = logs.get(key);
      if (log === undefined) logs.set(key, [{ entry, position }]);
      else log.push({ entry, position });
    }
  }
  for (const log of logs.values()) {
    log.sort((one, other) => one.position.offset - other.position.offset);
    // The application and each term of a relay have their own sequence numbers (rule C22).
    const senders = [...Map.groupBy(log, ({ entry }) => entry.term).values()];
    for (const { record, behind } of senders.flatMap((own) => misordered(own, ({ entry }) => entry.id))) {
      violations.push({
        property: 'acknowledged records are stored in send order',
        message: `${describe(record.entry)} is stored at ${describePosition(record.position)}, behind ${describe(behind.entry)} at offset ${behind.position.offset}, which was sent later`,
        entryId: record.entry.id,
      });
    }
  }
}

/**
 * Where requests name topics, what is on its way when one is deleted gets into the next one, in any order and perhaps twice. That ends
 * when the producer learns of it.
 */
function isUnguarded(
  { mode, sessions }: Evidence,
  { id, session, topic }: LedgerEntry,
  { incarnation }: Position,
): boolean {
  if (mode !== 'by-name' || incarnation === 1) return false;
  const learned = sessions[session]!.recreations.get(topic) ?? [];
  return !learned.some((recreation) => incarnation <= recreation.incarnation && recreation.nextEntryId <= id);
}

/** A producer whose records were acknowledged in two incarnations of a topic has reported that it was recreated. */
function checkRecreations(
  { entries, sessions }: Evidence,
  positions: readonly (readonly Position[] | undefined)[],
  violations: Violation[],
): void {
  const incarnations = new Map<string, Set<number>>();
  for (const { id, session, topic, outcome } of entries) {
    const [position, other] = positions[id] ?? [];
    if (outcome?.kind !== 'acknowledged' || position === undefined || other !== undefined) continue;
    const key = `${session} ${topic}`;
    incarnations.set(key, (incarnations.get(key) ?? new Set()).add(position.incarnation));
  }
  for (const [key, { size }] of incarnations) {
    const [session, topic] = key.split(' ') as [string, string];
    const reported = sessions[Number(session)]!.recreations.get(topic)?.length ?? 0;
    if (reported >= size - 1) continue;
    violations.push({
      property: 'a producer that continues in a recreated topic says so',
      message: `session ${session} had records acknowledged in ${size} incarnations of ${topic}, and said ${reported} times that it was recreated`,
    });
  }
}

/** A producer that receives a lower offset for a later record can know that the log was cut. Only in a pause may it forget the earlier one. */
function checkCutLogs({ entries, sessions }: Evidence, violations: Violation[]): void {
  const latest = new Map<string, { readonly offset: number; readonly settledAtMs: number }>();
  for (const entry of entries) {
    const { session, topic, outcome, sentAtMs, settledAtMs } = entry;
    const { idempotence, crashed, suspected } = sessions[session]!;
    if (outcome?.kind !== 'acknowledged' || outcome.offset < 0) continue;
    if (!idempotence || crashed || suspected.has(topic)) continue;
    const position = `${session} ${topic} ${outcome.partition}`;
    const before = latest.get(position);
    latest.set(position, { offset: outcome.offset, settledAtMs });
    if (before === undefined || outcome.offset > before.offset) continue;
    if (sentAtMs >= before.settledAtMs || settledAtMs <= before.settledAtMs) continue;
    violations.push({
      property: 'a loss that shows in the offsets is reported',
      message: `${describe(entry)} got offset ${outcome.offset}, and the one before it ${before.offset}`,
      entryId: entry.id,
    });
  }
}

/** What an unclean election lost, the cluster must have reported. */
function checkReportedLoss(
  { entries, mode }: Evidence,
  { topic, partition, reportedLost }: PartitionEvidence,
  positions: readonly (readonly Position[] | undefined)[],
  violations: Violation[],
): void {
  if (mode !== 'unclean') return;
  const missing = entries.filter(
    ({ id, topic: sentTo, outcome }) =>
      sentTo === topic &&
      outcome?.kind === 'acknowledged' &&
      outcome.partition === partition &&
      positions[id] === undefined,
  );
  if (missing.length > reportedLost) {
    violations.push({
      property: 'what an unclean election lost is reported',
      message: `${topic}-${partition}: ${missing.length} acknowledged records are missing, and the cluster reported ${reportedLost}`,
    });
  }
}

function checkOffsets(
  { topic, partition, batches }: PartitionEvidence | FormerIncarnation,
  violations: Violation[],
): void {
  let expected = batches[0]?.baseOffset ?? 0;
  for (const { baseOffset, lastOffset, recordCount } of batches) {
    if (baseOffset !== expected || lastOffset !== baseOffset + recordCount - 1) {
      violations.push({
        property: 'offsets have neither gap nor overlap',
        message: `${topic}-${partition}: a batch of ${recordCount} at ${baseOffset} to ${lastOffset}, where ${expected} comes next`,
      });
    }
    expected = lastOffset + 1;
  }
}

function describe({ id, session }: LedgerEntry): string {
  return `record ${id} of session ${session}`;
}

function describePosition({ topic, partition, offset, incarnation }: Position): string {
  return `${topic}-${partition}:${offset}${incarnation === 1 ? '' : ` (incarnation ${incarnation})`}`;
}
