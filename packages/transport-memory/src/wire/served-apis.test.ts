import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { servedApis } from './served-apis.ts';

it('the docs list every supported API with its versions', () => {
  const page = readFileSync(join(import.meta.dirname, '../../../../docs/reference/protocol.md'), 'utf8');
  const [, table] = /\| Request .*\n\| -.*\n((?:\|.*\n)+)/.exec(page)!;
  const rows = table!
    .trim()
    .split('\n')
    .map((row) => row.split('|').map((cell) => cell.trim().split(', ')));
  const documented = rows.flatMap(([, names, versions]) => names!.map((name, index) => `${name} ${versions![index]}`));
  const served = [...servedApis.values()].map(({ api, announced: { min, max } }) => {
    // It is announced from 0, as Kafka does, for clients that would compress nothing otherwise; 0 to 2 are refused.
    const first = api.name === 'Produce' ? 3 : min;
    return `${api.name} ${first === max ? max : `${first} to ${max}`}`;
  });
  expect(documented.sort()).toEqual(served.sort());
});
