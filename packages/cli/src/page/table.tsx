import type { ComponentChildren, VNode } from 'preact';

export interface Row {
  readonly id: string;
  readonly cells: readonly ComponentChildren[];
}

/** On a phone, each row becomes a list of labelled cells. */
export function Table({ heads, rows }: { readonly heads: readonly string[]; readonly rows: readonly Row[] }): VNode {
  return (
    <div class="panel">
      <table>
        <thead>
          <tr>
            {heads.map((head) => (
              <th key={head} scope="col" data-label={head}>
                {head}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ id, cells }) => (
            <tr key={id}>
              {heads.map((head, index) => (
                <td key={head} data-label={head}>
                  <div>{cells[index]}</div>
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
