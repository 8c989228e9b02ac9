import type { VNode } from 'preact';
import { counted } from '../model/text.ts';
import type { OutboxStatus } from '../reports/parts.ts';
import { RowButtons } from './changes.tsx';
import { Table } from './table.tsx';
import { errorText, figure, Key, Time, visible } from './text.tsx';

export function FailedRows({ outboxes }: { readonly outboxes: readonly OutboxStatus[] }): VNode | null {
  const rows = outboxes.flatMap(({ database, failed }) =>
    failed.map(({ id, topic, key = null, heldBackRows, code, reason, since }) => ({
      id: `${database} ${id}`,
      cells: [
        <Key bytes={key} />,
        <>
          Row {id} for {visible(topic)}
          {outboxes.length > 1 && <p class="muted">in {visible(database)}</p>}
          {Boolean(heldBackRows) && <p class="muted">holds back {counted(heldBackRows!, 'row')}</p>}
        </>,
        errorText(code, reason),
        <Time iso={since} />,
        <RowButtons database={database} id={id} recordKey={key} />,
      ],
    })),
  );
  if (rows.length === 0) return null;
  const hidden = outboxes.reduce((sum, { failedRows }) => sum + failedRows, 0) - rows.length;
  return (
    <section aria-labelledby="failed-rows">
      <h2 id="failed-rows" tabIndex={-1}>
        Failed outbox rows
      </h2>
      <Table heads={['Key', 'Event', 'Reason', 'Failed', 'Actions']} rows={rows} />
      {hidden > 0 && <p class="muted">There are {figure(hidden)} more. Search for a key to reach its rows.</p>}
    </section>
  );
}
