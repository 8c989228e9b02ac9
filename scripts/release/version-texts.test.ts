import { expect, it } from 'vitest';
import { withRelease, withTarballOf, withUnreleased } from './version-texts.ts';

const changelogWith = (...summaries: string[]): string =>
  withRelease('# Changelog\n\n## 0.1.0\n\n## Older\n', {
    version: '0.2.0',
    date: new Date('2027-01-02T23:30:00Z'),
    changesets: summaries.map((summary) => ({ summary })),
  });

it('puts a dated release above the earlier ones, with its sections in order and word for word', () => {
  const summaries = [
    'Upgrade: A step.',
    'Fixed: `$`\nin keys.\n\nMore.',
    'Added: One.',
    'Security: A leak.',
    'Changed: A default.',
    'Added:\nTwo.',
  ];
  expect(changelogWith(...summaries).split('\n\n')).toEqual([
    '# Changelog',
    '## 0.2.0 (2027-01-02)',
    '### Upgrade',
    '- A step.',
    '### Security',
    '- A leak.',
    '### Changed',
    '- A default.',
    '### Added',
    '- One.\n- Two.',
    '### Fixed',
    '- `$`\n  in keys.',
    '  More.',
    '## 0.1.0',
    '## Older\n',
  ]);
});

it('puts the changesets with a subheading after the list of their section, as they are written', () => {
  const summaries = [
    'Upgrade (Steps):\n\n1. Stop.\n2. Start (again): now.',
    'Upgrade: A step.',
    'Upgrade (Names): | Removed |\n| --- |',
    'Rollback (Steps): Stop.',
    'Upgrade (Steps): More.',
  ];
  expect(
    changelogWith(...summaries)
      .split('\n\n')
      .slice(2, -2),
  ).toEqual([
    '### Upgrade',
    '- A step.',
    '#### Steps',
    '1. Stop.\n2. Start (again): now.',
    'More.',
    '#### Names',
    '| Removed |\n| --- |',
    '### Rollback',
    '#### Steps',
    'Stop.',
  ]);
});

it('keeps the unreleased changes in one section, which goes when there are none', () => {
  const released = '# Changelog\n\n## 0.1.0\n\n## Older\n';
  const first = withUnreleased(released, [{ summary: 'Added: One.' }]);
  const second = withUnreleased(first, [{ summary: 'Upgrade: A step.' }]);
  expect(second).toBe('# Changelog\n\n## Unreleased\n\n### Upgrade\n\n- A step.\n\n## 0.1.0\n\n## Older\n');
  expect(withUnreleased(second, [])).toBe(released);
});

it('lists a changeset that names no section as changed behaviour, and leaves out empty sections', () => {
  expect(changelogWith('Fixed delays: they are now random.')).toBe(
    '# Changelog\n\n## 0.2.0 (2027-01-02)\n\n### Changed\n\n- Fixed delays: they are now random.\n\n## 0.1.0\n\n## Older\n',
  );
});

it("renames only the package's own tarball", () => {
  const page = 'a/sendonce-0.1.0.tgz a/sendonce-kafkajs-2.3.0.tgz';
  expect(withTarballOf(page, { name: 'sendonce', version: '0.2.0' })).toBe(page.replace('0.1.0', '0.2.0'));
  expect(withTarballOf(page, { name: '@sendonce/kafkajs', version: '2.3.1' })).toBe(page.replace('2.3.0', '2.3.1'));
});

it('renames the tarballs in a list that names the package', () => {
  const page = 'a/sendonce-{outbox,consumer-dedup}-0.1.0.tgz';
  expect(withTarballOf(page, { name: '@sendonce/outbox', version: '0.2.0' })).toBe(page.replace('0.1.0', '0.2.0'));
  expect(withTarballOf(page, { name: '@sendonce/consumer', version: '0.2.0' })).toBe(page);
});
