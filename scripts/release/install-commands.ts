import { join } from 'node:path';
import { type Manifest, readManifest, repositoryRoot } from '../workspaces.ts';

export interface InstallCommand {
  /** One line for a shell, in which `CLONE` stands for the folder of a clone. */
  readonly command: string;
  /** The sendonce modules that the page's examples import, and that the command must therefore provide. */
  readonly modules: readonly string[];
}

export const tarballOf = ({ name, version }: Manifest): string =>
  `${name.replace('@', '').replace('/', '-')}-${version}.tgz`;

/** A README's first lines of `npm install`. Where it names our packages on npm, the checkout's tarballs replace them, so that tests use today's code. */
export function installCommandOf(readme: string, checkout = repositoryRoot): InstallCommand {
  const lines = /^npm install .*(\nnpm install .*)*/m.exec(readme)?.[0];
  if (lines === undefined) throw new Error('The README has no line that begins with "npm install".');
  const command = lines
    .replaceAll('\n', ' && ')
    .replace('@npm:@sendonce/', '@file:@sendonce/')
    .replaceAll(/(?<=[ :])(?:sendonce|@sendonce\/([\w-]+))(?= |$)/g, (_, part?: string) => {
      const folder = part === undefined ? checkout : join(checkout, 'packages', part);
      return `CLONE/tarballs/${tarballOf(readManifest(folder))}`;
    });
  return { command, modules: readme.match(/(?<=^import .* from ')@sendonce\/[^']+/gm) ?? [] };
}

/** The packages that only tests import. A service imports any other in production, so no README may make it a development dependency. */
export const forTestsOnly: readonly string[] = ['@sendonce/testing', '@sendonce/transport-memory'];

export interface SavedProgram {
  readonly file: string;
  readonly command: string;
  readonly code: string;
}

/** Pairs a README's programs, in order, with its sentences of the form "Save this as `FILE`, and run `COMMAND`". Throws if one has none. */
export function programsOf(readme: string): SavedProgram[] {
  const steps = [...readme.matchAll(/save (?:this|it) as `(.+?)`, and run `(.+?)`/gi)];
  return Array.from(readme.matchAll(/^```[jt]s\n(.*?)^```/gms), ([, code], index) => {
    const [, file, command] = steps[index] ?? [];
    if (file === undefined) throw new Error('A program lacks the sentence "Save this as `FILE`, and run `COMMAND`".');
    return { file, command: command!, code: code! };
  });
}
