import type { Node } from 'oxc-parser';
import { nameOf, type ParsedFile, stringOf, walk } from './sources.ts';
import type { Cells, Inventory } from './tables.ts';

/** The members of the exported union type `name`. */
function membersOf(files: readonly ParsedFile[], name: string): Map<string, Cells> {
  const members = new Map<string, Cells>();
  for (const statement of files.flatMap(({ program }) => program.body)) {
    const declaration = statement.type === 'ExportNamedDeclaration' ? statement.declaration : null;
    if (declaration?.type !== 'TSTypeAliasDeclaration' || declaration.id.name !== name) continue;
    walk(declaration, (node) => {
      const code = stringOf(node);
      if (code !== undefined) members.set(code, {});
    });
  }
  return members;
}

/** The codes that the types `ErrorCode` and `WarningCode` list. */
export function listedCodes(files: readonly ParsedFile[]): Inventory {
  return new Map([
    ['codes', membersOf(files, 'ErrorCode')],
    ['warnings', membersOf(files, 'WarningCode')],
  ]);
}

/** A string in a type or in a comparison is no sign that anything reports it. */
const onlyMentioning: readonly Node['type'][] = ['TSLiteralType', 'BinaryExpression', 'SwitchCase'];

/** An error that stands in for one of Postgres has its code, such as `40001`. */
const sqlState = /^\d\w{4}$/;

const isWrapper = (node: Node) => node.type === 'TSSatisfiesExpression' || node.type === 'ParenthesizedExpression';
const unwrapped = (node: Node): Node => (isWrapper(node) ? unwrapped(node.expression) : node);

/** Finds what the compiler cannot: a listed code that nothing uses, and an unlisted `code` in an untyped place, such as `process.emitWarning`. */
export function codeProblemsIn(files: readonly ParsedFile[]): string[] {
  const listed = new Set([...listedCodes(files).values()].flatMap((codes) => [...codes.keys()]));
  const unused = new Set(listed);
  const problems: string[] = [];
  for (const { path, program } of files) {
    walk(program, (node, parent) => {
      if (parent === null || isWrapper(parent)) return;
      const text = stringOf(unwrapped(node));
      if (text === undefined) return;
      if (!onlyMentioning.includes(parent.type)) unused.delete(text);
      if (parent.type === 'Property' && nameOf(parent.key) === 'code' && !listed.has(text) && !sqlState.test(text))
        problems.push(`${path}: ${text} is not listed; add it to ErrorCode or WarningCode`);
    });
  }
  return [...problems, ...[...unused].map((code) => `${code} is listed, but nothing uses it`)];
}
