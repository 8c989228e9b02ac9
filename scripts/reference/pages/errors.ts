import type { CodeSection, ListedCode } from '../codes.ts';
import { docstringAt, summaryOf } from '../docstrings.ts';
import { bodyOf, hasDetails } from '../entries.ts';
import { exportsOf } from '../exports.ts';
import { code, linkTo, type Page, table } from '../markdown.ts';
import { nameOf } from '../sources.ts';
import type { Types } from '../types.ts';

export function errorsPage(types: Types, errors: readonly CodeSection[], warnings: readonly CodeSection[]): Page {
  return {
    origin: 'the comments in packages/foundation/src/codes/codes.ts',
    blocks: [
      '# Errors and warnings',
      "This page says what each code means. For the remedy, read the error's or the warning's own message first.",
      "Match on `error.code`, because an error's message may change. `retriable` means only that a later attempt may succeed. " +
        "To learn whether a retry could create a duplicate, check the error's `deliveryStatus` or `outcome`.",
      'Write `switch (error.code as ErrorCode)` to have your editor complete and check the codes. For log entries, use `WarningCode`. ' +
        '`sendonce` exports both types. Keep a `default` for other codes.',
      'The [classes](#classes) and the [warnings](#warnings) follow the errors.',
      contentsOf(errors),
      ...errors.flatMap((section) => sectionOf(section, '##')),
      '## Classes',
      'Every class except `MalformedMessageError` and `SimulationError` has a `code`.',
      ...classesOf(types),

      '## Warnings',
      'Without a `logger`, warnings go to `process.emitWarning`.',
      contentsOf(warnings),
      ...warnings.flatMap((section) => sectionOf(section, '###')),
    ],
  };
}

function contentsOf(sections: readonly CodeSection[]): string {
  const linksTo = (codes: readonly ListedCode[]): string[] =>
    codes
      .map(({ name }) => name)
      .toSorted()
      .map((name) => linkTo(code(name)));
  return table(
    ['Subject', 'Codes'],
    sections.map(({ title, codes }) => [linkTo(title), linksTo(codes).join(', ')]),
  );
}

function sectionOf({ title, introduction, codes }: CodeSection, level: string): string[] {
  return [
    `${level} ${title}`,
    introduction,
    ...codes.flatMap(({ name, classes, docstring }) => [
      `${level}# ${code(name)}`,
      classes.length === 0 ? '' : `Class: ${classes.map(code).join(' or ')}`,
      ...bodyOf(docstring),
    ]),
  ];
}

function classesOf(types: Types): string[] {
  const classes = [...exportsOf(types)]
    .flatMap(([id, declared]) => {
      const { node } = declared;
      if (node.type !== 'ClassDeclaration' || !id.endsWith('Error')) return [];
      return { name: code(node.id!.name), base: code(nameOf(node.superClass) ?? ''), docstring: docstringAt(declared) };
    })
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
  const rows = classes.map(({ name, base, docstring }) => [
    hasDetails(docstring) ? linkTo(name) : name,
    base,
    summaryOf(docstring),
  ]);
  return [
    table(['Class', 'Extends', 'Meaning'], rows),
    ...classes.flatMap(({ name, docstring }) => (hasDetails(docstring) ? [`### ${name}`, ...bodyOf(docstring)] : [])),
  ];
}
