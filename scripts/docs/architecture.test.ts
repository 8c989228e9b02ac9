import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { rowsOfMap } from '../../tests/mutation/guarantee.ts';
import { isOfKind } from '../test-kinds.ts';
import { repositoryRoot } from '../workspaces.ts';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');

test("the architecture page draws an attempt's steps in the order of the pipeline", () => {
  const names = read('packages/consumer/src/attempt/pipeline.ts').match(/(?<=^ {2}(async )?function )\w+/gm)!;
  expect(read('docs/internals/architecture.md').replaceAll(/\s+/g, ' ')).toContain(`▼ ${names.join(' ─► ')} `);
});

test('the architecture page gives each file of the guarantee tests that npm test runs', () => {
  const tests = rowsOfMap().flatMap((row) => row.tests);
  expect(tests).not.toEqual([]);
  expect(tests.filter((file) => !file.endsWith('.test.ts') || isOfKind(file, 'ci', 'long', 'weekly'))).toEqual([]);
});
