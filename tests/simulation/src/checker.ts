import { misordered } from './audit.ts';
import type { Evidence, FormerLife, PartitionEvidence, Violation } from './evidence.ts';
import { entryIdOf, type LedgerEntry } from './ledger.ts';
import { checkNotebook, checkReplicas } from './replica-checks.ts';

interface Place {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly life: number;
  readonly createdAtMs: number;
  readonly deletedAtMs: number;
}

/**
 * Compares what callers received with what the logs hold. Shares no code with producer or broker: it knows values, offsets and
 * what a Kafka log looks like, and nothing of how the promise is kept.
 */
export function checkEvidence(evidence: Evidence): Violation[] {
  const violations: Violation[] = [...evidence.observed];
  const places = findRecords(evidence, violations);
  for (const entry of evidence.entries) {
    checkSettled(evidence, entry, violations);
    checkStored(evidence, entry, places[entry.id] ?? [], violations);
  }
  checkOrder(evidence, places, violations);
  if (evidence.mode === 'unclean') checkCutLogs(evidence, violations);
  if (evidence.topicIds) checkRecreations(evidence, places, violations);
  for (const former of evidence.formerLives) checkOffsets(former, violations);
  for (const partition of evidence.partitions) {
    checkReportedLoss(evidence, partition, places, violations);
    checkOffsets(partition, violations);
    checkReplicas(partition, violations);
    checkNotebook(partition, violations);
  }
  return violations;
}

/** Where each entry's record is or was stored: expected once in each incarnation of its topic. */
function findRecords({ entries, formerLives, partitions }: Evidence, violations: Violation[]): (Place[] | undefined)[] {
  const places: (Place[] | undefined)[] = new Array(entries.length);
  const present = partitions.map((each) => ({ ...each, deletedAtMs: Number.POSITIVE_INFINITY }));
  for (const { batches, ...life } of [...formerLives, ...present]) {
    const { topic } = life;
    for (const { baseOffset, values } of batches) {
      for (const [index, value] of values.entries()) {
        const id = entryIdOf(value);
        const entry = entries[id];
        const place = { ...life, offset: baseOffset + index };
        if (entry === undefined || entry.value !== value || entry.topic !== topic) {
          violations.push({
            property: 'nothing is stored that was not sent',
            message: `${describePlace(place)} holds "${value.slice(0, 40)}"`,
          });
          continue;
        }
        const known = places[id];
        if (known === undefined) places[id] = [place];
        else known.push(place);
      }
    }
  }
  return places;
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

function checkStored(evidence: Evidence, entry: LedgerEntry, places: readonly Place[], violations: Violation[]): void {
  const { outcome } = entry;
  const report = (property: string, problem: string): void => {
    const stored = places.length === 0 ? 'nowhere' : places.map(describePlace).join(' and ');
    violations.push({ property, message: `${describe(entry)} ${problem}; stored at ${stored}`, entryId: entry.id });
  };
  const { idempotence } = evidence.sessions[entry.session]!;
  const lives = places.filter((place) => !isUnguarded(evidence, entry, place)).map(({ life }) => life);
  if (idempotence && new Set(lives).size < lives.length) report('nothing is stored twice', 'is stored more than once');
  if (outcome === null) return;
  if (outcome.kind === 'failed') {
    const isThere = (place: Place): boolean => !mayBeForgotten(evidence, entry, place);
    if (outcome.deliveryStatus === 'not-stored' && places.some(isThere)) {
      report('failed as not stored means absent', `failed as not stored (${outcome.code})`);
    }
    return;
  }
  if (places.length === 0) {
    // What an unclean election lost is counted per partition.
    if (evidence.mode === 'clean' || (evidence.mode === 'by-name' && outcome.offset >= 0))
      report('acknowledged means stored', 'was acknowledged');
    return;
  }
  const cameBack = places.some(({ createdAtMs }) => createdAtMs > entry.settledAtMs);
  if (evidence.topicIds && cameBack) {
    report('what was acknowledged is not sent to the recreated topic', `was acknowledged at ${entry.settledAtMs} ms`);
  }
  if (outcome.offset < 0) return;
  const isThere = places.some(({ partition, offset }) => partition === outcome.partition && offset === outcome.offset);
  if (!isThere && evidence.mode !== 'unclean') {
    report(
      'acknowledged means stored at the offset of the response',
      `was acknowledged at ${outcome.partition}:${outcome.offset}`,
    );
  }
}

/** Where nothing says that another topic has taken the name, what is said about a record is said of the log that is there. */
function mayBeForgotten({ topicIds }: Evidence, { settledAtMs }: LedgerEntry, { deletedAtMs }: Place): boolean {
  return !topicIds && deletedAtMs <= settledAtMs;
}

/** Acknowledged records of one session and one partition lie in the order of the calls, in each incarnation of the topic. */
function checkOrder(
  evidence: Evidence,
  places: readonly (readonly Place[] | undefined)[],
  violations: Violation[],
): void {
  const { entries, sessions } = evidence;
  const logs = new Map<string, { readonly entry: LedgerEntry; readonly place: Place }[]>();
  for (const entry of entries) {
    if (entry.outcome?.kind !== 'acknowledged' || !sessions[entry.session]!.idempotence) continue;
    for (const place of places[entry.id] ?? []) {
      if (isUnguarded(evidence, entry, place)) continue;
      const key = `${entry.session} ${place.topic} ${place.partition} ${place.life}`;
      const log = logs.get(key);
      if (log === undefined) logs.set(key, [{ entry, place }]);
      else log.push({ entry, place });
    }
  }
  for (const log of logs.values()) {
    log.sort((one, other) => one.place.offset - other.place.offset);
    for (const { record, behind } of misordered(log, ({ entry }) => entry.id)) {
      violations.push({
        property: 'acknowledged records are stored in send order',
        message: `${describe(record.entry)} is stored at ${describePlace(record.place)}, behind ${describe(behind.entry)} at offset ${behind.place.offset}, which was sent later`,
        entryId: record.entry.id,
      });
    }
  }
}

/**
 * Where requests name topics, what is on its way when one is deleted gets into the next one, in any order and perhaps twice. That ends
 * when the producer learns of it.
 */
function isUnguarded({ mode, sessions }: Evidence, { id, session, topic }: LedgerEntry, { life }: Place): boolean {
  if (mode !== 'by-name' || life === 1) return false;
  const learned = sessions[session]!.recreations.get(topic) ?? [];
  return !learned.some((recreation) => life <= recreation.life && recreation.nextEntryId <= id);
}

/** A producer whose records were acknowledged in two incarnations of a topic has reported that it was recreated. */
function checkRecreations(
  { entries, sessions }: Evidence,
  places: readonly (readonly Place[] | undefined)[],
  violations: Violation[],
): void {
  const lives = new Map<string, Set<number>>();
  for (const { id, session, topic, outcome } of entries) {
    const [place, other] = places[id] ?? [];
    if (outcome?.kind !== 'acknowledged' || place === undefined || other !== undefined) continue;
    const key = `${session} ${topic}`;
    lives.set(key, (lives.get(key) ?? new Set()).add(place.life));
  }
  for (const [key, { size }] of lives) {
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
    const place = `${session} ${topic} ${outcome.partition}`;
    const before = latest.get(place);
    latest.set(place, { offset: outcome.offset, settledAtMs });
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
  places: readonly (readonly Place[] | undefined)[],
  violations: Violation[],
): void {
  if (mode !== 'unclean') return;
  const missing = entries.filter(
    ({ id, topic: sentTo, outcome }) =>
      sentTo === topic &&
      outcome?.kind === 'acknowledged' &&
      outcome.partition === partition &&
      places[id] === undefined,
  );
  if (missing.length > reportedLost) {
    violations.push({
      property: 'what an unclean election lost is reported',
      message: `${topic}-${partition}: ${missing.length} acknowledged records are missing, and the cluster reported ${reportedLost}`,
    });
  }
}

function checkOffsets({ topic, partition, batches }: PartitionEvidence | FormerLife, violations: Violation[]): void {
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

function describePlace({ topic, partition, offset, life }: Place): string {
  return `${topic}-${partition}:${offset}${life === 1 ? '' : ` (incarnation ${life})`}`;
}
