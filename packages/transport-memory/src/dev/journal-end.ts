/**
 * A note beside the journal that says where it ends. A journal that was cut between two frames, or replaced by an older copy, looks whole.
 * A broker that went on from it would give new events the offsets of lost ones, which the services' databases have already passed.
 *
 * The note is written once the journal is on disk, and is not synced itself. So it may be behind, damaged or missing, as it also is after
 * release 0.12.0, but it is never ahead of a whole journal.
 */
import { existsSync, readFileSync } from 'node:fs';
import { accessError, type ClusterChange, lostEndError } from './journal-file.ts';

export interface JournalEnd extends Omit<ClusterChange, 'kind'> {
  readonly bytes: number;
}

export const endPathOf = (journal: string): string => `${journal}.end`;

/** Each note has this length, so that one write replaces it. */
const noteBytes = 128;

export const encodeEnd = ({ clusterId, starts, rewrites, bytes }: JournalEnd): string =>
  JSON.stringify({ clusterId, starts, rewrites, bytes }).padEnd(noteBytes);

/** Returns `null` if the note is missing or damaged. */
export function readEnd(journal: string): JournalEnd | null {
  const path = endPathOf(journal);
  try {
    const noted = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : null;
    return typeof noted?.clusterId === 'string' ? noted : null;
  } catch (cause) {
    if (cause instanceof SyntaxError) return null;
    throw accessError(path, 'read', cause);
  }
}

/**
 * `found` is `null` if there is no journal.
 * @throws {SendonceError} `DEV_JOURNAL` if the journal lacks something that it has had.
 */
export function checkEnd(journal: string, found: JournalEnd | null, noted: JournalEnd | null): void {
  if (noted === null) return;
  if (found === null) throw lostEndError(journal, 'is missing');
  if (found.clusterId !== noted.clusterId) return;
  const ahead =
    found.starts - noted.starts || (found.rewrites ?? 0) - (noted.rewrites ?? 0) || found.bytes - noted.bytes;
  if (ahead < 0) throw lostEndError(journal, 'has lost its end');
}
