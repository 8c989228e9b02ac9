import { expect, it } from 'vitest';
import { versionFiles } from './version-files.ts';

it.each(versionFiles())(
  '$name reports its own version; after a change, npm run version-packages',
  ({ written, version }) => {
    expect(written).toBe(version);
  },
);
