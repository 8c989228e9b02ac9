import { join } from 'node:path';
import { type Manifest, readManifest, repositoryRoot } from '../workspaces.ts';

export interface InstallCommand {
  /** A line for a shell, in which `CLONE` stands for the folder of a clone. */
  readonly command: string;
  /** The sendonce modules that the page's examples import, and that the command must therefore provide. */
  readonly modules: readonly string[];
}

export const tarballOf = ({ name, version }: Manifest): string =>
  `${name.replace('@', '').replace('/', '-')}-${version}.tgz`;

/** The first `npm install` of a README. Where it names our packages on npm, the checkout's tarballs replace them, so that tests use today's code. */
export function installCommandOf(readme: string, checkout = repositoryRoot): InstallCommand {
  const line = /^npm install .*/m.exec(readme)?.[0];
  if (line === undefined) throw new Error('The README has no line that begins with "npm install".');
  const command = line
    .replace('@npm:@sendonce/', '@file:@sendonce/')
    .replaceAll(/(?<=[ :])(?:sendonce|@sendonce\/([\w-]+))(?= |$)/g, (_, part?: string) => {
      const folder = part === undefined ? checkout : join(checkout, 'packages', part);
      return `CLONE/tarballs/${tarballOf(readManifest(folder))}`;
    });
  return { command, modules: readme.match(/(?<=^import .* from ')@sendonce\/[^']+/gm) ?? [] };
}
