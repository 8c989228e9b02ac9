import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { API, type Project } from 'typescript/unstable/sync';
import { internalSubpaths } from '../bundle-internal-subpaths.ts';
import { compilerOptions, exportsOf } from './compare-modules.ts';
import type { EntryPoint } from './entry-points.ts';
import type { ImportedName } from './subpaths.ts';

/** Imports every name of every entry point as a user would, and asks the compiler which of them an editor strikes through. */
export function importedNames(entries: readonly EntryPoint[]): ImportedName[] {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'sendonce-api-'));
  const declarations = entries.map((entry) => entry.declarations);
  const exported = inProject(scratch.path, declarations, (project) =>
    entries.flatMap((entry) =>
      [...exportsOf(project, entry.declarations)].map(([name, symbol]) => ({ entry, name, declaration: symbol.id })),
    ),
  );

  const user = join(scratch.path, 'user.mts');
  const lines = exported.map(
    ({ entry, name }, index) => `import { ${name} as n${index} } from ${JSON.stringify(entry.module)};`,
  );
  const text = lines.join('\n');
  writeFileSync(user, text);
  const internalFiles = entries
    .filter(({ specifier }) => specifier in internalSubpaths)
    .map((each) => each.declarations);
  const struck = inProject(scratch.path, [user], ({ program }) =>
    program.getSuggestionDiagnostics(user).filter(({ reportsDeprecated }) => reportsDeprecated),
  );
  const struckLines = new Map(
    struck.map(({ pos, relatedInformation = [] }) => {
      const isInternal = relatedInformation.some(({ fileName = '' }) => internalFiles.includes(resolve(fileName)));
      return [text.slice(0, pos).split('\n').length - 1, isInternal ? 'internal' : 'deprecated'] as const;
    }),
  );
  return exported.map(({ entry, name, declaration }, line) => ({
    specifier: entry.specifier,
    name,
    declaration,
    struckAs: struckLines.get(line) ?? null,
  }));
}

function inProject<Result>(folder: string, files: readonly string[], read: (project: Project) => Result): Result {
  const config = join(folder, 'tsconfig.json');
  writeFileSync(config, JSON.stringify({ compilerOptions, files }));
  const api = new API({ cwd: folder });
  try {
    return read(api.updateSnapshot({ openProjects: [config] }).getProjects()[0]!);
  } finally {
    api.close();
  }
}
