import { alignedRows } from '../dead-letters/format.ts';
import { callLine, failedResponseText, shellWord, skipCommand, textOf } from '../model/key-text.ts';
import { advised, exitCodes, type Report, type Session } from '../model/session.ts';
import { positionText, type RecordedCall } from '../model/sightings.ts';
import { counted, coverageNote } from '../model/text.ts';
import { type Timeline, timelineOf } from '../reports/find.ts';
import { gapLines, openSources, type SourceFlags } from '../reports/sources.ts';
import { valueLineOf } from '../reports/value-line.ts';
import type { FoundEvent } from '../timeline/events.ts';
import type { Outcome } from '../timeline/outcome.ts';
import { timingsOf, titleOf } from '../timeline/story.ts';

export interface FindFlags extends SourceFlags {
  readonly topic?: readonly string[];
  /** In milliseconds since the epoch. */
  readonly since?: number;
  readonly values?: boolean;
  readonly allPartitions?: boolean;
  readonly limit?: number;
  readonly json?: boolean;
}

export async function find(key: string, flags: FindFlags, session: Session): Promise<Report> {
  await using sources = await openSources(flags, session);
  const json = await timelineOf(sources, {
    key,
    topics: flags.topic,
    sinceMs: flags.since,
    showsValues: flags.values,
    valueView: flags.json ? undefined : valueLineOf,
    readsAllPartitions: flags.allPartitions,
    limit: flags.limit,
  });
  const { events, unknown } = json;
  const isPartial = unknown.length > 0 || events.some(({ groups }) => groups.some(({ state }) => state === 'unknown'));
  const exitCode = isPartial ? exitCodes.unknown : events.length === 0 ? exitCodes.failed : exitCodes.done;
  return { json, lines: linesOf(json, session), exitCode };
}

function linesOf({ matchedBy, events, hasMore, searched, databases, unknown }: Timeline, session: Session): string[] {
  const { partitions, ofPartitions, records } = searched;
  const rest = matchedBy === 'position' ? ' Add --all-partitions to search for this text as a key too.' : '';
  const timings = timingsOf(events, Date.now());
  return [
    ...events.flatMap((event, index) => [
      // The number keeps a type from passing for one of the command's own lines.
      `${index + 1}. ${textOf(titleOf(event), 300)}${timings[index] ? ` (${timings[index]})` : ''}`,
      ...eventLines(event, databases.length > 1, session),
      '',
    ]),
    `Found ${counted(events.length, 'event')}${hasMore ? ', and there are more: raise --limit' : ''}.`,
    ...(matchedBy === 'value' ? ['No record has this key or header. These have it in a field of their value.'] : []),
    `Searched ${counted(records, 'record')} in ${partitions} of ${counted(ofPartitions, 'partition')}.${rest}`,
    coverageNote,
    `Databases searched: ${databases.join(', ') || 'none'}. Add others with --postgres or --redis.`,
    ...(events.length === 0
      ? [
          'An event that was cancelled, discarded in the outbox or rolled back leaves no trace.',
          'An idempotency key that is computed, or inside a binary value, may be missed: try the record key.',
        ]
      : []),
    ...gapLines(unknown),
  ];
}

function eventLines(event: FoundEvent, hasSeveralDatabases: boolean, session: Session): string[] {
  const { time, key, businessKey, value, row, position, groups } = event;
  const details = [
    ['record key', textOf(key)],
    ['idempotency key', textOf(businessKey)],
    ...(value === undefined ? [] : [['value', String(value)]]),
    ...(row?.code == null
      ? []
      : [
          ['failed at', row.failedAt!],
          ['reason', `${row.code}: ${row.reason}`],
          [
            '',
            advised(
              session,
              `-> sendonce outbox retry ${row.id}, or discard ${row.id}${hasSeveralDatabases ? `, with only the --postgres of ${row.database}` : ''}`,
              row.database,
            ),
          ],
        ]),
    ...groups.flatMap((outcome) =>
      [
        ...outcomeLines(outcome, event, session),
        ...skipLines(outcome, event, session),
        ...(outcome.calls ?? []).flatMap(callLines),
      ].map((line, index) => [index === 0 ? `group ${textOf(outcome.group)}` : '', line]),
    ),
    ...(position !== null && groups.length === 0 ? [['group', 'none was found']] : []),
  ];
  return [`${time ?? 'no time'}  ${whereText(event)}`, ...alignedRows(details).map((line) => `  ${line}`)];
}

function callLines(call: RecordedCall): string[] {
  return [callLine(call), ...(call.failedResponse ? [failedResponseText(call.failedResponse)] : [])];
}

function whereText({ state, topic, row, position, replayOf, scheduledIn }: FoundEvent): string {
  if (state === 'scheduled') return `scheduled for this time in ${scheduledIn}, for ${topic}`;
  if (row === null)
    return `in Kafka at ${positionText(position!)}${replayOf ? `, a replay of ${positionText(replayOf)}` : ''}`;
  const what =
    state === 'failed' ? 'failed' : state === 'held-back' ? `held back by failed row ${row.heldBackBy}` : 'waiting';
  return `in the outbox of ${row.database} as row ${row.id} for ${topic}: ${what}`;
}

function skipLines(
  { group, state, skippedAt, isSkippable }: Outcome,
  { position }: FoundEvent,
  session: Session,
): string[] {
  if (state !== 'waiting') return [];
  if (skippedAt !== undefined) return [`A skip was recorded at ${skippedAt}, and no consumer has acted on it yet.`];
  return isSkippable ? [advised(session, `-> or give it up: ${skipCommand(group!, position!)}`)] : [];
}

function outcomeLines(outcome: Outcome, event: FoundEvent, session: Session): string[] {
  const { group, state, time, position, attempts, code, reason, remedy, resolvedAt, replayedTo } = outcome;
  const at = position === null ? 'an unknown position' : positionText(position);
  if (state === 'handled')
    return outcome.isGivenUp
      ? [`failed, and finished by onGiveUp at ${time}`, ...(reason ? [`error: ${reason}`] : [])]
      : [`handled at ${time}`];
  if (state === 'skipped') return [`skipped at ${time} with sendonce skip`];
  if (state === 'duplicate') return [`suppressed as a duplicate of ${at}, handled at ${time}`];
  if (state === 'waiting' || state === 'unknown')
    return [
      `${state}. ${reason}`,
      ...(outcome.lastError ? [`last error: ${outcome.lastError}`] : []),
      ...(remedy ? [advised(session, `-> ${remedy}`)] : []),
    ];
  const tries = attempts === null ? '' : ` after ${counted(attempts, 'attempt')}`;
  const why = [code, reason].filter(Boolean).join(': ') || 'no reason was recorded';
  if (state === 'retrying') return [`retrying in ${at} since ${time}`, why];
  const moved = `dead-lettered to ${at} at ${time}${tries}`;
  if (state !== 'dead-lettered')
    return [
      `${moved}, then ${state}${replayedTo ? ` to ${replayedTo}` : ''}${resolvedAt ? ` at ${resolvedAt}` : ''}`,
      why,
    ];
  return [
    moved,
    why,
    advised(
      session,
      `-> sendonce dead-letters replay ${position!.topic} --origin ${positionText(event.position!)}${group ? ` --group ${shellWord(group)}` : ''}, or discard`,
    ),
  ];
}
