import type { CommittedReading } from '../reading.ts';

/** Encodes a reading, or `null` as ''. `created` and `back` record that the store's offset row was recently created or lowered. */
export function metadataOf(reading: CommittedReading | null): string {
  if (reading === null) return '';
  const { id, storedTo, created, movedBack } = reading;
  const creation = created === null ? '' : ` created ${created.offset} ${created.atMs} ${created.namespace}`;
  const back =
    movedBack === null ? '' : ` back ${movedBack.from} ${movedBack.to} ${movedBack.storedBy} ${movedBack.atMs}`;
  return `sendonce reading ${id} stored ${storedTo}${creation}${back}`;
}

const metadataPattern =
  /^sendonce reading (\w+) stored (\d{1,16})(?: created (\d{1,16}) (\d{1,16}) (\w+))?(?: back (\d{1,16}) (\d{1,16}) (\d{1,16}) (\d{1,16}))?$/;

/** Parses the reading from commit metadata. Returns `null` if there is none, as when a reset tool or another client made the commit. */
export function readingIn(metadata: string | null): CommittedReading | null {
  const found = metadataPattern.exec(metadata ?? '');
  if (found === null) return null;
  const [, id, storedTo, offset, atMs, namespace, from, to, storedBy, movedAtMs] = found;
  return {
    id: id!,
    storedTo: Number(storedTo),
    created: namespace === undefined ? null : { offset: Number(offset), atMs: Number(atMs), namespace },
    movedBack:
      from === undefined
        ? null
        : { from: Number(from), to: Number(to), storedBy: Number(storedBy), atMs: Number(movedAtMs) },
  };
}
