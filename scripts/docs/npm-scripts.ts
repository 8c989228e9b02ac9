/** Checks that each `npm run` which a page names has its script. */
import { posix } from 'node:path';
import type { SourceText } from './citations.ts';

/** The repository's manifests, by their folders. The root's folder is `.`. */
export type Manifests = ReadonlyMap<string, { readonly name?: string; readonly scripts?: object }>;

/** A command ends with its code span, at an operator or a comment, or where the script's own arguments begin. */
const commandPattern = /\bnpm (?:run|(?=start\b))(.*?)(?= --[ >]|[`#&|;)]|$)/gm;
const folderOption = / (?:-w|--workspace|--prefix)[ =](\S+)/;
/** A listing of code belongs to the reader's project, whose scripts we do not know. */
const codeListing = /^```(?:[jt]s|javascript|typescript)\n.*?^```/gms;

export function scriptProblems({ path, text }: SourceText, manifests: Manifests): string[] {
  const problems = [...text.replaceAll(codeListing, '').matchAll(commandPattern)].flatMap(([command, rest]) => {
    const named = folderOption.exec(rest!)?.[1];
    const script = /(?<!\S)\w[\w:-]*/.exec(rest!.replace(folderOption, ''))?.[0];
    // The reader's own project has a start script, too.
    if (script === undefined || (script === 'start' && named === undefined && path.startsWith('docs/'))) return [];
    const candidates = [...manifests].filter(([folder, { name }]) => {
      if (named !== undefined) return folder === posix.join(named, '.') || name === named;
      return folder === '.' || folder === posix.dirname(path);
    });
    if (candidates.some(([, { scripts = {} }]) => Object.hasOwn(scripts, script))) return [];
    return `${path}: names ${command.trim()}, and there is no such script`;
  });
  if (/^\| `npm run` \|/m.test(text))
    problems.push(`${path}: a table has a column for npm run; write whole commands, so that they are checked`);
  return problems;
}
