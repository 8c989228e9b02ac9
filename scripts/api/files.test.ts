import { expect, test } from 'vitest';
import { unifiedDiff } from './files.ts';

const released = new Map([
  ['core.d.ts', 'export interface Options {\n    a: 1;\n}\n'],
  ['same.d.ts', 'export const same: 1;\n'],
]);

test('the difference names the declaration that changed, and shows a new entry point', () => {
  const built = new Map(released)
    .set('core.d.ts', 'export interface Options {\n    a: 1;\n    b?: 2;\n}\n')
    .set('new.d.ts', 'export const added: 1;\n');
  const difference = unifiedDiff(released, built);
  expect(difference).toContain('+++ built/core.d.ts\n@@ -2,0 +3 @@ export interface Options {\n+    b?: 2;\n');
  expect(difference).toContain('+++ built/new.d.ts\n@@ -0,0 +1 @@\n+export const added: 1;\n');
  expect(difference).not.toContain('same');
});

test('the same declarations have no difference', () => {
  expect(unifiedDiff(released, released)).toBe('');
});
