import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { installCommandOf } from './install-commands.ts';
import { userPages, withRegistryInstall } from './registry-pages.ts';
import { withoutBraces } from './version-texts.ts';

const read = (file: string): string => readFileSync(join(repositoryRoot, file), 'utf8');

it.each([
  ['CLONE/tarballs/sendonce-1.2.3.tgz pg', 'sendonce pg'],
  ['CLONE/tarballs/sendonce-{otel,producer-core}-1.2.3.tgz', '@sendonce/otel @sendonce/producer-core'],
  ['kafkajs@file:CLONE/tarballs/sendonce-kafkajs-2.5.2.tgz', 'kafkajs@npm:@sendonce/kafkajs'],
])('npm install %s becomes npm install %s', (before, after) => {
  expect(withRegistryInstall(`npm install ${before}`, 'a.md')).toBe(`npm install ${after}`);
});

it('a sentence about tarballs that no replacement fits stops the publication', () => {
  expect(() => withRegistryInstall('First `npm run tarballs`.', 'a.md')).toThrow('a.md would say this on npm');
});

it('every page for users can be rewritten, and a later release changes it no further', () => {
  for (const file of userPages()) {
    const published = withRegistryInstall(read(file), file);
    expect(withRegistryInstall(published, file)).toBe(published);
  }
});

it.each(userPages().filter((file) => file.endsWith('README.md')))(
  'tests install the same tarballs by %s after it is rewritten, and never a published release',
  (file) => {
    const wordsOf = (page: string): string[] => installCommandOf(page).command.split(' ').flatMap(withoutBraces);
    expect(wordsOf(withRegistryInstall(read(file), file))).toEqual(wordsOf(read(file)));
  },
);
