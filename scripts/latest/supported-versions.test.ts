import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { libraries } from './libraries.ts';
import { isNewMajor, manualPage, newestTested } from './supported-versions.ts';

it('each library in the manual has a tested version, and a program that npm run latest runs', () => {
  const tested = newestTested(readFileSync(join(repositoryRoot, manualPage), 'utf8'));
  expect([...tested.keys()].sort()).toEqual(Object.keys(libraries).sort());
  for (const [name, version] of tested) {
    expect(version, name).toMatch(/^\d+(\.\d+)*$/);
    expect(existsSync(join(import.meta.dirname, 'programs', libraries[name]!.program)), name).toBe(true);
  }
});

it.each([
  ['8.0.1', '7.10', true],
  ['7.11.0', '7.10', false],
  ['10.0.0', '9.9', true],
  ['0.46.0', '0.45', true],
  ['0.45.9', '0.45', false],
  ['1.0.0', '0.45', true],
  ['0.9.0', '1.1', false],
  ['26.15.1', '26', false],
])('whether %s is a major version beyond %s: %s', (installed, tested, expected) => {
  expect(isNewMajor(installed, tested)).toBe(expected);
});
