import { expect, it } from 'vitest';
import { publishedWorkspaces, readManifest } from './workspaces.ts';

// npm refuses to install beside an optional peer that is out of range, even if the project uses that package only for itself.
it.for([readManifest('.'), ...publishedWorkspaces().map(({ manifest }) => manifest)])(
  '$name installs beside any version of its optional peers',
  ({ peerDependencies = {}, peerDependenciesMeta = {} }) => {
    const optional = Object.keys(peerDependenciesMeta).filter((name) => !name.startsWith('@sendonce/'));
    expect(optional.filter((name) => peerDependencies[name] !== '*')).toEqual([]);
  },
);
