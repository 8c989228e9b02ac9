import { join } from 'node:path';
import { changes, changesWithSteps, claims, listings, recipes } from '@sendonce/test-services/manual';
import { expect, it } from 'vitest';
import { testSourcesOf } from '../needed-programs.ts';
import { patternOf } from '../test-kinds.ts';
import { listFiles, repositoryRoot } from '../workspaces.ts';

it.each(
  Object.entries({ claims, listings, recipes }).flatMap(([kind, passages]) =>
    Object.entries<() => unknown>(passages).map(([name, find]) => [`${kind}.${name}`, find] as const),
  ),
)('the manual has the passage %s', (_, find) => {
  expect(find()).toBeTruthy();
});

it('the changes that have tests are the manual’s changes that have steps', () => {
  expect(new Set(changesWithSteps())).toEqual(new Set(changes));
});

it('no nightly or weekly test reads a page of docs/ by itself', () => {
  const nightly = [patternOf('long'), patternOf('weekly')].flatMap((pattern) => listFiles('.', pattern));
  const pathInCode = /\bdocs\/(guide|reference|internals)[\w/.-]*(['"]|`,)/;
  const readsPage = (source: string): boolean => /\breadFile(Sync)?\(/.test(source) && pathInCode.test(source);
  expect(nightly).toContain('packages/cli/test/runbook.long.test.ts');
  expect(nightly.filter((file) => testSourcesOf(join(repositoryRoot, file)).some(readsPage))).toEqual([]);
});
