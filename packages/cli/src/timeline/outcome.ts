import type { Blockage, Skip } from '@sendonce/consumer/operations';
import type { ErrorCode } from '@sendonce/foundation';
import { crashesAt, type GroupProgress, hasFinished, heldKeyOf } from '../kafka/group-progress.ts';
import {
  blockageRemedy,
  blockageText,
  callWaitRemedy,
  heldKeysFull,
  isCallWaiting,
  notYet,
  reportedCauseOf,
  waitRemedy,
} from '../model/blockage-text.ts';
import {
  isOlderThan,
  isSamePosition,
  type KeyRow,
  type Position,
  positionText,
  type RecordedCall,
  type SeenMove,
  type SeenRecord,
} from '../model/sightings.ts';
import { counted, durationText } from '../model/text.ts';
import { skipRefusalOf } from './skippable.ts';

/** The first event that a group has not committed in a partition. */
export interface NextEvent {
  readonly position: Position;
  readonly type: string;
}

/** What has become of a record in one group. */
export interface Outcome {
  /** `null` if a dead letter had no room for the name. */
  readonly group: string | null;
  /** `replayed` and `discarded` follow `dead-lettered`. */
  readonly state:
    | 'waiting'
    | 'handled'
    | 'duplicate'
    | 'retrying'
    | 'dead-lettered'
    | 'replayed'
    | 'discarded'
    | 'skipped'
    | 'unknown';
  /** When it was handled or moved. For a duplicate, when the first was handled. */
  readonly time: string | null;
  /** Its record in the retry or dead-letter topic. For a duplicate, the record that was handled. */
  readonly position: Position | null;
  readonly attempts: number | null;
  readonly code: string | null;
  /** The handler's error, or why it is waiting or unknown. */
  readonly reason: string | null;
  /** Only while its partition is blocked, paused or waiting: the record at which it stands, and the standstill's cause. */
  readonly blockedAt?: Position;
  readonly cause?: string;
  /** When the record at `blockedAt` or `heldAt` is due, if it waits after a `NotYetError`. */
  readonly waitsUntil?: string;
  /** Only while its key waits for a retry: the key's failed event, which may be this one. `code` is that event's. */
  readonly heldAt?: Position;
  /** Only while it waits for a retry under `sendonce dev`: why its last attempt has failed. */
  readonly lastError?: string;
  /** Only if it is `handled` because `onGiveUp` has finished it. Its handler had failed, and under `sendonce dev`, `reason` may say why. */
  readonly isGivenUp?: true;
  /** Only while `sendonce skip` would accept it. */
  readonly isSkippable?: true;
  /** When `sendonce skip` was run for it. While it is `waiting`, no consumer has acted on that. */
  readonly skippedAt?: string;
  /** Only while it is waiting in a group that has members and stands at an event with a type. */
  readonly next?: NextEvent;
  readonly remedy?: string;
  /** When a dead letter was replayed or discarded, and where the replay went, if that was recorded. */
  readonly resolvedAt?: string;
  readonly replayedTo?: string;
  /** Only if the handler has made external calls and not committed, or has left them unsettled. */
  readonly calls?: readonly RecordedCall[];
}

/** What is known about one record and one group. */
export interface Evidence {
  readonly record: SeenRecord;
  readonly group: string | null;
  /** `null` if unknown. */
  readonly members: number | null;
  /** The group's moves of this record, oldest first. */
  readonly moves: readonly SeenMove[];
  /** All rows of the group. */
  readonly rows: readonly KeyRow[];
  /** The keys that the record has by default. */
  readonly keys: readonly Buffer[];
  /** The later records that replays have made of it. */
  readonly replays: readonly SeenRecord[];
  /** What the group reports about the record's partition. */
  readonly blockage: Blockage | undefined;
  readonly skip: Skip | undefined;
  /** All records that the search has found. */
  readonly records: readonly SeenRecord[];
  /** The group's commit in the partition of a position. */
  progressAt(position: Position): GroupProgress | null;
}

export const hasCommitted = ({ state }: Outcome): boolean => state === 'handled' || state === 'duplicate';

const crashCode = 'HANDLER_CRASHED' satisfies ErrorCode;
const noKey =
  'The group has passed it, but no key was found. With dedup.key or dedup.tenant, it may be a duplicate. If its keys are in another database, add that with --postgres, or with --redis and --redis-prefix. Otherwise they have expired, or it keeps none, or it skipped the record.';
const mirrored = 'It was dead-lettered in another cluster. Nothing here records whether it was replayed or discarded.';
const noResolution = 'It was dead-lettered, and then replayed or discarded. Nothing records which.';
const unread = 'It was dead-lettered. Whether it was replayed or discarded since cannot be read.';
const gone = 'The record was deleted or cannot be read, and nothing shows what the group did with it.';

const sharedText = ({ namespace, groups, time }: KeyRow): string =>
  `Only one of the groups ${groups.join(', ')} handled it, at ${time}: they share the namespace "${namespace}".`;

export function outcomeOf(evidence: Evidence): Outcome {
  const { record, group, moves, rows, keys, skip, progressAt } = evidence;
  const outcome = (state: Outcome['state'], details: Partial<Outcome>): Outcome => ({
    ...{ group, state, time: null, position: null, attempts: null, code: null, reason: null },
    ...(skip && state !== 'handled' && { skippedAt: new Date(skip.skippedAtMs).toISOString() }),
    ...details,
  });
  const moved = (state: Outcome['state'], { time, position, move }: SeenMove): Outcome =>
    outcome(state, { time, position, attempts: move.attempts, code: move.code, reason: move.error });
  const isPassed = ({ position, key }: SeenRecord): boolean =>
    hasFinished(progressAt(position), { key, offset: BigInt(position.offset) });
  const hasKey = (row: KeyRow): boolean => keys.some((key) => key.equals(row.key));

  const retries = moves.filter(({ kind }) => kind === 'retry');
  const own = new Set([record, ...retries].map(({ position }) => positionText(position)));
  const atOwn = rows.filter((row) => row.position !== null && own.has(positionText(row.position)));
  // A row with another key may be about an earlier record at this position, so it counts only if nothing contradicts it.
  const mayHaveOwnKey =
    moves.length === retries.length && (record.impliedBy ? record.impliedBy === 'row' : isPassed(record));
  const handled =
    atOwn.find(hasKey) ?? atOwn.find((row) => mayHaveOwnKey && !isOlderThan(row, Date.parse(record.time ?? '')));
  if (handled?.groups.length === 1)
    return outcome('handled', { time: handled.time, ...(handled.isGivenUp && { isGivenUp: true }) });

  const deadLetters = moves.filter(({ kind }) => kind === 'dead-letter');
  const open = deadLetters.find(({ resolution }) => resolution === null);
  if (open) return moved('dead-lettered', open);
  const last = deadLetters.at(-1);
  if (last) {
    if (deadLetters.some(({ resolution }) => resolution === undefined)) return outcome('unknown', { reason: unread });
    const { action, atMs, to } = last.resolution!;
    if (action !== 'unknown')
      return { ...moved(action, last), resolvedAt: new Date(atMs!).toISOString(), ...(to && { replayedTo: to.topic }) };
    if (evidence.replays.length > 0 || moves.at(-1)!.replayFor) return moved('replayed', last);
    return outcome('unknown', { reason: 'isMirrored' in last.resolution! ? mirrored : noResolution });
  }
  const retry = retries.findLast((each) => !isPassed(each));
  if (retry) return moved('retrying', retry);

  if (handled) return outcome('unknown', { reason: sharedText(handled) });
  if (record.impliedBy) return outcome('unknown', { reason: gone });
  if (retries.length === 0 && !isPassed(record)) return outcome('waiting', waitingDetails(evidence));
  if (skip) return outcome('skipped', { time: new Date(skip.skippedAtMs).toISOString() });
  const isLater = ({ position }: KeyRow): boolean =>
    (retries.length === 0 && isAfter(position, record.position)) ||
    // Two replays of one dead letter can have the same time, so their offsets decide.
    (!isAfter(record.position, position) &&
      evidence.replays.some((replay) => isSamePosition(position, replay.position)));
  const first = rows.find((row) => hasKey(row) && !isLater(row));
  return first
    ? outcome('duplicate', { time: first.time, position: first.position })
    : outcome('unknown', { reason: noKey });
}

function isAfter(one: Position | null, other: Position | null): boolean {
  if (one === null || other === null) return false;
  return one.topic === other.topic && one.partition === other.partition && BigInt(one.offset) > BigInt(other.offset);
}

function waitingDetails(evidence: Evidence): Partial<Outcome> {
  const { record, blockage, progressAt } = evidence;
  const isSkippable = skipRefusalOf(record, progressAt(record.position), blockage) === null;
  const details = crashDetails(evidence) ?? heldDetails(evidence) ?? partitionDetails(evidence);
  return isSkippable ? { ...details, isSkippable } : details;
}

function crashDetails({ record: { position }, progressAt }: Evidence): Partial<Outcome> | null {
  const crashes = crashesAt(progressAt(position), Number(position.offset));
  if (crashes <= 0) return null;
  return {
    code: crashCode,
    reason: `The consumer’s process has ended at least ${counted(crashes, 'time')} while it handled only this event.`,
    remedy: 'Look for a lack of memory or a process.exit in the handler.',
  };
}

function heldDetails({ record: { position, key }, records, members, progressAt }: Evidence): Partial<Outcome> | null {
  const held = heldKeyOf(progressAt(position), { key, offset: BigInt(position.offset) });
  if (!held?.code) return null;
  const heldAt = { ...position, offset: String(held.offset) };
  const time = records.find((each) => isSamePosition(each.position, heldAt))?.time;
  const age = time ? `is ${durationText(Math.max(0, Date.now() - Date.parse(time)))} old and ` : '';
  const waitsUntil = progressAt(position)!.waiting.find(({ offset }) => offset === held.offset)?.waitsUntil;
  const failure = waitsUntil ? `is not due until ${waitsUntil}` : heldText(held.code);
  const end = held.code === notYet ? 'it is handled' : 'a retry succeeds';
  return {
    heldAt,
    code: held.code,
    ...(waitsUntil && { waitsUntil }),
    reason: isSamePosition(heldAt, position)
      ? `This event ${age}${failure}. Until ${end}, later events with the same record key wait behind it.`
      : `This event waits behind ${positionText(heldAt)}, an earlier event with the same record key, which ${age}${failure}.`,
    remedy: members === 0 ? 'The group has no member. Start its consumer.' : heldRemedy(held.code),
  };
}

function heldText(code: string): string {
  if (code === notYet) return 'is not due yet';
  return isCallWaiting(code) ? `could not complete a call to another service yet (${code})` : `has failed with ${code}`;
}

function heldRemedy(code: string): string {
  if (code === notYet) return waitRemedy;
  return isCallWaiting(code)
    ? callWaitRemedy
    : 'The consumer’s log has the details. Remove the cause, and the consumer’s next retry goes through.';
}

function partitionDetails(evidence: Evidence): Partial<Outcome> {
  const { record, blockage } = evidence;
  if (blockage === undefined) return { reason: whyWaiting(evidence) };
  if (blockage.code === heldKeysFull) {
    const reason = `Its partition is ${blockageText(blockage)}.`;
    return { cause: blockage.cause, code: blockage.code, reason, remedy: blockageRemedy(blockage) };
  }
  const blockedAt = { ...record.position, offset: String(blockage.offset) };
  const where = isSamePosition(blockedAt, record.position) ? 'this event' : positionText(blockedAt);
  const reason = `Its partition is ${blockageText(blockage)}, at ${where}.`;
  return { blockedAt, ...reportedCauseOf(blockage), reason, remedy: blockageRemedy(blockage) };
}

function whyWaiting({ record, members, progressAt }: Evidence): string {
  if (members === 0) return 'The group has no member.';
  const offset = progressAt(record.position)?.unreadFrom;
  const stuck = 'If that lasts, the consumer’s health() gives the reason.';
  if (offset === undefined) return `The group has committed nothing in this partition. ${stuck}`;
  if (offset === Number(record.position.offset)) return `It is next in its partition. ${stuck}`;
  return `The group is at offset ${offset}.`;
}
