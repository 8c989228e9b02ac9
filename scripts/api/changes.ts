import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { internalSubpaths } from '../bundle-internal-subpaths.ts';
import { publishedWorkspaces, repositoryRoot } from '../workspaces.ts';
import { entryPoints } from './entry-points.ts';
import type { Files } from './files.ts';
import { summaryOf } from './summary.ts';

const read = (file: string): string => readFileSync(file, 'utf8');

/** Removes docstrings and blank lines. A declaration may follow its docstring on the same line. */
export const withoutComments = (text: string): string =>
  text.replace(/^ *\/\*\*[\s\S]*?\*\/[ \n]?|^\s*\n|^\/\/# .*\n?|\/\*\* @deprecated .*?\*\/ /gm, '');

/** A version's built declarations without comments, as one text for each package. */
export function declarationsIn(root: string): Files {
  return new Map(
    publishedWorkspaces(root).map(({ folder }) => {
      const files = globSync('dist/**/*.d.ts', { cwd: join(root, folder) }).sort();
      return [basename(folder), files.map((file) => withoutComments(read(join(root, folder, file)))).join('')];
    }),
  );
}

/** A line for each package whose offer to users differs. A name counts as offered if a supported entry point lists it. */
export function changedPackages(released: Files, built: Files): string[] {
  const supported = entryPoints(repositoryRoot).filter(({ specifier }) => !(specifier in internalSubpaths));
  const offered = new Set(supported.flatMap(({ declarations }) => withoutComments(read(declarations)).split(/\W+/)));
  return [...built].flatMap(([name, text]) => {
    const summary = summaryOf(released.get(name) ?? '', text, (each) => offered.has(each));
    return summary === null ? [] : `${name}: ${summary}`;
  });
}
