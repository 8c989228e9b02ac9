import { locateTables } from '@sendonce/client/tables';
import { ConfigError, inOneLine } from '@sendonce/foundation';
import { createOutbox, type Outbox, type RowSelector } from '@sendonce/outbox';
import type { Pool } from 'pg';
import { countDelayed, type DelayedEvent, hasFailed, readNextDelayed } from '../databases/outbox.ts';
import { howToSetPostgres, openPostgres, type PostgresFlags } from '../databases/postgres.ts';
import { alignedRows } from '../dead-letters/format.ts';
import { textOf } from '../model/key-text.ts';
import { advised, exitCodes, type Report, type Session } from '../model/session.ts';
import { counted, durationText } from '../model/text.ts';

export interface OutboxFlags extends PostgresFlags {
  readonly topic?: string;
  readonly force?: boolean;
}

async function withOutbox(
  flags: OutboxFlags,
  session: Session,
  use: (outbox: Outbox, table: string, pool: Pool) => Promise<Report>,
): Promise<Report> {
  await using pool = await openPostgres(flags, session);
  if (pool === null) throw new ConfigError(howToSetPostgres, ['postgres']);
  session.onProgress('Waiting for Postgres');
  const table = flags.outboxTable ?? (await locateTables(pool, flags.schema)).outbox;
  return await use(createOutbox({ pool, table }), table, pool);
}

export function outboxStatus(flags: OutboxFlags, session: Session): Promise<Report> {
  return withOutbox(flags, session, async (outbox, table, pool) => {
    const stats = await outbox.stats();
    const next = await readNextDelayed(pool, table, stats, session.config?.typePlaces);
    const { backlog, oldestAgeMs, delayed, failedRows, failed } = stats;
    const age = backlog === 0 ? '' : `, the oldest for ${durationText(oldestAgeMs)}`;
    const rows = failed.map(({ id, topic, key, heldBackRows, since, code, reason }) =>
      [id, topic, key ?? '-', String(heldBackRows ?? '-'), since, code]
        .map((cell) => inOneLine(cell, 250))
        .concat(reason),
    );
    const details = [
      '',
      ...alignedRows([['ID', 'TOPIC', 'KEY', 'HOLDS BACK', 'SINCE', 'CODE', 'REASON'], ...rows]),
      ...(failedRows > failed.length ? [`... and ${failedRows - failed.length} more`] : []),
      '',
      advised(
        session,
        'Fix the cause and run "sendonce outbox retry ID", or give up the event with "sendonce outbox discard ID".',
      ),
    ];
    return {
      json: { table, ...stats, ...next },
      lines: [
        `${table}: ${counted(backlog, 'row')} waiting${age}; ${failedRows} failed.`,
        ...(delayed === 0
          ? []
          : [`Delayed events: ${delayed ?? 'unknown, since their table is locked or may not be read'}.`]),
        ...(failedRows > 0 ? details : []),
        ...(next.nextDelayed ? nextDelayedLines(next.nextDelayed, delayed!) : []),
      ],
      exitCode: exitCodes.done,
    };
  });
}

function nextDelayedLines(events: readonly DelayedEvent[], total: number): string[] {
  const rows = events.map(({ dueAt, type, topic, key, businessKey }) =>
    [dueAt, type, topic, key, businessKey].map((cell) => textOf(cell)),
  );
  return [
    '',
    ...alignedRows([['DUE', 'TYPE', 'TOPIC', 'KEY', 'IDEMPOTENCY KEY'], ...rows]),
    ...(total > rows.length ? [`... and ${total - rows.length} more`] : []),
  ];
}

export function retryRows(id: string | undefined, flags: OutboxFlags, session: Session): Promise<Report> {
  const selector = selectorOf(id, flags.topic);
  return withOutbox(flags, session, async (outbox) => {
    const retried = await outbox.retry(selector);
    return {
      json: { retried },
      lines: [retried === 0 ? 'No failed row matches.' : `The relay will send ${counted(retried, 'row')} again.`],
      exitCode: retried === 0 && selector ? exitCodes.failed : exitCodes.done,
    };
  });
}

export function discardRows(id: string | undefined, flags: OutboxFlags, session: Session): Promise<Report> {
  const selector = selectorOf(id, flags.topic);
  if (selector === undefined) throw new ConfigError('Name a row by its ID, or a topic with --topic.', ['id']);
  if (id === undefined && !flags.force)
    throw new ConfigError('This deletes every unsent row of the topic, failed or not. Confirm with --force.', [
      'force',
    ]);
  return withOutbox(flags, session, async (outbox, table, pool) => {
    // A mistyped ID would delete an event that was about to be published.
    const isAllowed = flags.force || (await hasFailed(pool, table, id!));
    const discarded = isAllowed ? await outbox.discard(selector) : 0;
    const nothing = isAllowed
      ? 'No row matches.'
      : `Row ${id} is not listed as failed. To delete it anyway, add --force.`;
    // The rows are deleted by now, so a failure to count must not fail the command.
    const delayed = flags.topic === undefined ? 0 : await countDelayed(pool, table, flags.topic).catch(() => null);
    return {
      json: { discarded, ...(delayed !== 0 && { delayed }) },
      lines: [discarded === 0 ? nothing : `Discarded ${counted(discarded, 'row')}.`, ...delayedLines(delayed)],
      exitCode: discarded === 0 ? exitCodes.failed : exitCodes.done,
    };
  });
}

function delayedLines(count: number | null): string[] {
  if (count === 0) return [];
  const remaining =
    count === null
      ? 'may still have delayed events, whose table could not be read'
      : `still has ${counted(count, 'delayed event')}`;
  return [
    `The topic ${remaining}. A delayed event is sent when it is due, unless a service calls cancel with its idempotency key.`,
  ];
}

function selectorOf(id: string | undefined, topic: string | undefined): RowSelector | undefined {
  if (id === undefined) return topic === undefined ? undefined : { topic };
  if (topic !== undefined) throw new ConfigError('Give an ID or --topic, not both.', ['id', 'topic']);
  if (!/^-?\d+$/.test(id)) throw new ConfigError('ID must be a number from "sendonce outbox status".', ['id']);
  return { id };
}
