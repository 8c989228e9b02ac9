import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { API, type Symbol as Declared, type Project, SymbolFlags, type Type } from 'typescript/unstable/sync';
import { repositoryRoot } from '../workspaces.ts';
import { type Break, TypeComparison } from './compare-types.ts';

/** The declaration files of one entry point, then and now. */
export interface ModulePair {
  readonly name: string;
  readonly released: string;
  readonly current: string;
  /** The released run-time exports. Declarations also list the constructors of classes that were exported as types only. */
  readonly values: readonly string[];
  /** Set for an internal subpath. The classes that it refers to without exporting them may change. */
  readonly isInternal?: boolean;
}

export const compilerOptions = {
  target: 'ES2023',
  lib: ['ES2024', 'ESNext.Disposable'],
  module: 'NodeNext',
  strict: true,
  skipLibCheck: true,
  types: ['node'],
  typeRoots: [join(repositoryRoot, 'node_modules/@types')],
};

/** Loads both versions into one type checker, and returns what was removed or narrowed. */
export function findBreaks(modules: readonly ModulePair[]): Break[] {
  const scratch = mkdtempSync(join(tmpdir(), 'sendonce-api-'));
  const config = join(scratch, 'tsconfig.json');
  const files = modules.flatMap(({ released, current }) => [released, current]);
  writeFileSync(config, JSON.stringify({ compilerOptions, files }));
  const api = new API({ cwd: scratch });
  try {
    const [project] = api.updateSnapshot({ openProjects: [config] }).getProjects();
    // The two kinds are compared apart, since only an internal subpath may change a class that it does not export.
    const kinds = Map.groupBy(modules, ({ isInternal = false }) => isInternal);
    return [...kinds.values()].flatMap((kind) => compareModules(project!, kind));
  } finally {
    api.close();
    rmSync(scratch, { recursive: true, force: true });
  }
}

function compareModules(project: Project, modules: readonly ModulePair[]): Break[] {
  const { checker } = project;
  const comparison = new TypeComparison(checker, unexportedClassesOf(project, modules));
  const breaks: Break[] = [];
  const types: [released: Type, current: Type, name: string][] = [];
  for (const module of modules) {
    const currentExports = exportsOf(project, module.current);
    for (const [name, released] of exportsOf(project, module.released)) {
      const current = currentExports.get(name);
      const meanings = [module.values.includes(name) ? SymbolFlags.Value : 0, SymbolFlags.Type];
      if (current === undefined || meanings.some((meaning) => released.flags & meaning && !(current.flags & meaning))) {
        breaks.push({ at: `${module.name} ${name}`, problem: 'was removed' });
        continue;
      }
      if (module.values.includes(name))
        breaks.push(
          ...comparison.ofValues(checker.getTypeOfSymbol(released)!, checker.getTypeOfSymbol(current)!, name),
        );
      if (released.flags & SymbolFlags.Type)
        types.push([checker.getDeclaredTypeOfSymbol(released), checker.getDeclaredTypeOfSymbol(current), name]);
    }
  }
  // Last, because the values show in which direction each type is used.
  breaks.push(...types.flatMap((pair) => comparison.ofTypes(...pair)));
  return [...breaks, ...types.flatMap((pair) => comparison.ofImplementations(...pair))];
}

const isOfLibrary = (path = ''): boolean => path.includes('/node_modules/');

function unexportedClassesOf(project: Project, modules: readonly ModulePair[]): (symbol: Declared) => boolean {
  const files = modules.filter(({ isInternal }) => isInternal).map(({ released }) => released);
  const exported = new Set(files.flatMap((file) => [...exportsOf(project, file).values()].map(({ id }) => id)));
  return ({ flags, declarations, id }) =>
    files.length > 0 && (flags & SymbolFlags.Class) !== 0 && !isOfLibrary(declarations[0]?.path) && !exported.has(id);
}

export function exportsOf({ checker, program }: Project, file: string): Map<string, Declared> {
  const source = program.getSourceFile(file);
  const module = source && checker.getSymbolAtLocation(source);
  if (module === undefined) throw new Error(`${file} is missing or is not a module: run npm run build first`);
  const resolved = (symbol: Declared) => (symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
  return new Map(checker.getExportsOfModule(module).map((symbol) => [symbol.name, resolved(symbol)]));
}
