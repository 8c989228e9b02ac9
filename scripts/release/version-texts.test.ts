import { expect, it } from 'vitest';
import { withRelease, withTarballOf } from './version-texts.ts';

it('puts a release above the earlier ones, features first and word for word', () => {
  const changesets = [
    { summary: 'A fix for `$`\nin keys.', releases: [{ type: 'patch' }] },
    { summary: 'A feature.', releases: [{ type: 'patch' }, { type: 'minor' }] },
  ];
  expect(withRelease('# Changelog\n\n## 0.1.0\n\n## Older\n', '0.2.0', changesets)).toBe(
    '# Changelog\n\n## 0.2.0\n\n- A feature.\n- A fix for `$`\n  in keys.\n\n## 0.1.0\n\n## Older\n',
  );
});

it("renames only the package's own tarball", () => {
  const page = 'a/sendonce-0.1.0.tgz a/sendonce-kafkajs-2.3.0.tgz';
  expect(withTarballOf(page, { name: 'sendonce', version: '0.2.0' })).toBe(page.replace('0.1.0', '0.2.0'));
  expect(withTarballOf(page, { name: '@sendonce/kafkajs', version: '2.3.1' })).toBe(page.replace('2.3.0', '2.3.1'));
});
