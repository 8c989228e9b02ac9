import { commentedSets, docstringOf } from './commented.ts';
import { nameOf, type ParsedFile, stringOf, walk } from './sources.ts';
import { type Cells, code, type Inventory } from './tables.ts';
import { type Declared, declaredName, isOptionsType, type Member, ownMembers, Types } from './types.ts';

/** By set of options, what the package's own option reader returns when only the required ones are given. */
export type Defaults = Readonly<Record<string, object>>;

/** The exported option types, hooks and event unions, recognised by their names, and the error classes. */
export function declarationsOf(files: readonly ParsedFile[], defaults: Defaults): Inventory {
  const types = new Types(files);
  const inventory = new Map<string, Map<string, Cells>>();
  const errorClasses = new Map<string, Cells>();
  for (const [set, declared] of publicDeclarations(files, types)) {
    if (commentedSets.has(set)) continue;
    const { file, node } = declared;
    const asOptions = (members: readonly Member[]) => optionsOf(members, types, defaults[set] ?? {});
    let entries = new Map<string, Cells>();
    if (node.type === 'ClassDeclaration') {
      if (set.endsWith('Error')) errorClasses.set(node.id!.name, { Extends: code(nameOf(node.superClass) ?? '') });
    } else if (node.type === 'FunctionDeclaration') entries = asOptions(inlineOptions(declared));
    else if (isOptionsType(set)) entries = asOptions(types.membersOf(declared));
    else if (set.endsWith('Hooks')) entries = new Map(types.membersOf(declared).map(({ name }) => [name, {}]));
    else if (set.endsWith('Event') && node.type === 'TSTypeAliasDeclaration')
      entries = eventsOf(types.variantsOf(node.typeAnnotation, file));
    if (entries.size > 0) inventory.set(set, entries);
  }
  if (errorClasses.size > 0) inventory.set('error-classes', errorClasses);
  return inventory;
}

/** The entries of `sets` that have no docstring. */
export function uncommentedIn(files: readonly ParsedFile[], sets: ReadonlySet<string> = commentedSets): string[] {
  const types = new Types(files);
  const declarations = publicDeclarations(files, types);
  return [...sets].flatMap((set) => {
    const declared = declarations.get(set);
    if (declared === undefined) return `${set} is no longer in the source; remove it from commentedSets`;
    return types
      .membersOf(declared)
      .filter((member) => (!set.endsWith('Event') || member.name === 'type') && docstringOf(member) === undefined)
      .map(
        ({ file, name, start }) =>
          `${file.path}:${file.text.slice(0, start).split('\n').length}: ${name} of ${set} has no docstring`,
      );
  });
}

function publicDeclarations(files: readonly ParsedFile[], types: Types): Map<string, Declared> {
  const found = new Map<string, Declared>();
  for (const file of files.filter(({ isEntryPoint }) => isEntryPoint)) {
    for (const statement of file.program.body) {
      if (statement.type === 'ExportAllDeclaration') throw new Error(`${file.path}: name each export`);
      if (statement.type !== 'ExportNamedDeclaration') continue;
      const { declaration, specifiers } = statement;
      const names = declaration ? [declaredName(declaration)] : specifiers.map(({ local }) => nameOf(local));
      for (const name of names) {
        const declared = types.find(name, file);
        if (declared?.file.packageName === file.packageName) found.set(`${file.packageName}/${name}`, declared);
      }
    }
  }
  return found;
}

/** Options that a function declares in place: `options: StoreOptions & { pool: Pool }`. */
function inlineOptions({ file, node }: Declared): Member[] {
  const members: Member[] = [];
  for (const parameter of 'params' in node ? node.params : []) {
    if (!file.text.startsWith('options', parameter.start)) continue;
    walk(parameter, (each) => {
      if (each.type === 'TSTypeLiteral') members.push(...ownMembers(each.members, file));
    });
  }
  return members;
}

/** A name occurs more than once where several variants of a union have it. */
function optionsOf(members: readonly Member[], types: Types, defaults: object): Map<string, Cells> {
  const options = new Map<string, Cells>();
  for (const [name, variants] of Map.groupBy(members, ({ name }) => name)) {
    const summaries = variants.flatMap(({ type, file }) => (type ? types.summaryOf(type, file) : ['function']));
    const Type = [...new Set(summaries)].join(', ');
    const first = variants[0]!;
    const Default = first.isOptional ? (shown(Reflect.get(defaults, name)) ?? taggedDefault(first)) : 'required';
    options.set(name, Default === undefined ? { Type } : { Type, Default });
  }
  return options;
}

function shown(value: unknown): string | undefined {
  if (typeof value === 'string') return code(`'${value}'`);
  if (typeof value === 'boolean') return code(String(value));
  if (typeof value !== 'number') return undefined;
  return code(value < 10_000 ? String(value) : String(value).replaceAll(/\B(?=(\d{3})+$)/g, '_'));
}

/** A docstring's `@defaultValue`, if that is one literal. */
function taggedDefault(member: Member): string | undefined {
  const [, literal, number] =
    /@defaultValue `(?:('[^']*'|true|false|Infinity)|([\d_]+))`(?!, `)/.exec(docstringOf(member) ?? '') ?? [];
  return number === undefined ? literal && code(literal) : shown(Number(number.replaceAll('_', '')));
}

function eventsOf(variants: readonly (readonly Member[])[]): Map<string, Cells> {
  const events = new Map<string, Cells>();
  const isShared = ({ name }: Member) => variants.every((members) => members.some((each) => each.name === name));
  for (const members of variants) {
    const tag = members.find(({ name }) => name === 'type')?.type;
    const fields = members.filter((member) => !isShared(member)).map(({ name }) => name);
    for (const type of tag?.type === 'TSUnionType' ? tag.types : [tag]) {
      if (type?.type === 'TSLiteralType') events.set(stringOf(type.literal)!, { Fields: fields.join(', ') || 'none' });
    }
  }
  return events;
}
