import type { VNode } from 'preact';
import { notYet } from '../model/blockage-text.ts';
import { positionText } from '../model/sightings.ts';
import type { GroupStatus } from '../reports/parts.ts';
import { SkipButton } from './changes.tsx';
import { useKeptState } from './place.ts';
import { Table } from './table.tsx';
import { age, figure, Key, Time, timelineLink, visible } from './text.tsx';

const firstLimit = 10;
const limitStep = 50;

export function WaitingKeys({ groups }: { readonly groups: readonly GroupStatus[] }): VNode | null {
  const [limit, setLimit] = useKeptState('waiting keys', firstLimit);
  // A shared cluster has abandoned groups, whose keys wait for ever.
  const all = groups
    .toSorted((one, other) => Number(one.members === 0) - Number(other.members === 0))
    .flatMap(({ group, waitingKeys }) => waitingKeys.map((each) => ({ group, ...each })));
  if (all.length === 0) return null;
  const rows = all.slice(0, limit).map(({ group, position, key, code, since, waitsUntil, lastError }) => ({
    id: `${positionText(position)} ${group}`,
    cells: [
      <Key bytes={key} />,
      <a href={timelineLink(positionText(position))}>{positionText(position)}</a>,
      visible(group),
      <>
        {code === notYet ? `none, ${waitsUntil ? 'waits' : 'not due yet'}` : visible(code)}
        {waitsUntil && (
          <p>
            until <Time iso={waitsUntil} />
          </p>
        )}
        {lastError && <p class="error">{visible(lastError, 800)}</p>}
      </>,
      age(since === null ? null : Math.max(0, Date.now() - Date.parse(since))),
      <SkipButton group={group} position={position} recordKey={key} />,
    ],
  }));
  return (
    <section aria-labelledby="waiting-keys">
      <h2 id="waiting-keys">Waiting keys</h2>
      <Table heads={['Key', 'Position', 'Group', 'Error', 'Age', 'Actions']} rows={rows} />
      {all.length > limit && (
        <button type="button" class="link" onClick={() => setLimit(limit + limitStep)}>
          Show more ({figure(all.length - limit)} hidden)
        </button>
      )}
    </section>
  );
}
