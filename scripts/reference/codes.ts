import type { Node } from 'oxc-parser';
import { type Docstring, docstringAt, withoutMargin } from './docstrings.ts';
import type { Report } from './markdown.ts';
import { locationOf, nameOf, type ParsedFile, stringOf, walk } from './sources.ts';
import type { Declared } from './types.ts';

export interface ListedCode {
  readonly name: string;
  /** The classes of the errors that have this code. A warning has none. */
  readonly classes: readonly string[];
  readonly docstring: Docstring;
}

export interface CodeSection {
  readonly title: string;
  readonly introduction: string;
  readonly codes: ListedCode[];
}

/** Reads the union `ErrorCode` or `WarningCode`. The top of their file explains its comments. */
export function codeSectionsOf({ file, node }: Declared, report: Report): CodeSection[] {
  const sections: CodeSection[] = [];
  let usualClasses: string[] = [];
  let previousEnd = node.start;
  walk(node, (each) => {
    const name = stringOf(each);
    if (name === undefined) return;
    const comments = file.comments.filter(
      ({ type, start }) => type === 'Line' && previousEnd < start && start < each.start,
    );
    previousEnd = each.end;
    const above = withoutMargin(comments.map(({ value }) => value).join('\n'));
    const [, title, usual, introduction = ''] = /^## (.+?)(?: \((\w+)\))?(?:\n([\s\S]*))?$/.exec(above) ?? [];
    if (title !== undefined) {
      sections.push({ title, introduction, codes: [] });
      usualClasses = usual === undefined ? [] : [usual];
    }
    const { text, tags } = docstringAt({ file, start: each.start });
    const [prefix = ''] = /^`\w+Error`(, `\w+Error`)*: /.exec(text) ?? [];
    if (!text.includes('.')) report(`${locationOf(file, each.start)}: ${name} has no sentence; add a docstring`);
    const classes = prefix.match(/\w+/g) ?? usualClasses;
    sections.at(-1)!.codes.push({ name, classes, docstring: { text: text.slice(prefix.length), tags } });
  });
  return sections;
}

/** A string in a type or in a comparison is no sign that anything reports it. */
const onlyMentioning: readonly Node['type'][] = ['TSLiteralType', 'BinaryExpression', 'SwitchCase'];

/** An error that stands in for one of Postgres has its code, such as `40001`. */
const sqlState = /^\d\w{4}$/;

const isWrapper = (node: Node) => node.type === 'TSSatisfiesExpression' || node.type === 'ParenthesizedExpression';
const unwrapped = (node: Node): Node => (isWrapper(node) ? unwrapped(node.expression) : node);

/** Finds what the compiler cannot: a listed code that nothing uses, and an unlisted `code` in an untyped place, such as `process.emitWarning`. */
export function codeProblemsIn(files: readonly ParsedFile[], listed: ReadonlySet<string>): string[] {
  const unused = new Set(listed);
  const problems: string[] = [];
  for (const { path, program } of files) {
    walk(program, (node, parent) => {
      if (parent === null || isWrapper(parent)) return;
      const text = stringOf(unwrapped(node));
      if (text === undefined) return;
      if (!onlyMentioning.includes(parent.type)) unused.delete(text);
      if (
        parent.type === 'Property' &&
        nameOf(parent.key) === 'code' &&
        text !== '' &&
        !listed.has(text) &&
        !sqlState.test(text)
      )
        problems.push(`${path}: ${text} is not listed; add it to ErrorCode or WarningCode`);
    });
  }
  return [...problems, ...[...unused].map((code) => `${code} is listed, but nothing uses it`)];
}
