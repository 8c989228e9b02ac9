import { defaultOf } from '../defaults.ts';
import { docstringAt, sentencesOf, summaryOf, tagged } from '../docstrings.ts';
import { bodyOf, entriesOf, typeOf } from '../entries.ts';
import { exportsOf } from '../exports.ts';
import { code, linkTo, list, type Page, type Report, table } from '../markdown.ts';
import { walk } from '../sources.ts';
import { type Declared, isOptionsType, type Member, ownMembers, type Types } from '../types.ts';
import type { OptionLayout, OptionSection } from './option-layout.ts';

/** By set of options, what the package's own option reader returns when only the required ones are given. */
export type Defaults = Readonly<Record<string, object>>;

export function optionsPage(
  types: Types,
  { sections, unlisted }: OptionLayout,
  defaults: Defaults,
  report: Report,
): Page {
  const placed = new Set([...sections.flatMap(({ sets }) => sets), ...unlisted]);
  for (const [id, declared] of exportsOf(types)) {
    const mayHaveOptions = isOptionsType(id) || declared.node.type === 'FunctionDeclaration';
    if (mayHaveOptions && !placed.has(id) && optionsOf(declared, types).length > 0)
      report(`${declared.file.path}: ${id} has no section; add it to scripts/reference/pages/option-layout.ts`);
  }
  for (const id of unlisted) entriesOf(optionsOf(types.get(id), types), report);
  return {
    origin: 'the docstrings of the options',
    blocks: [
      '# Options',
      'Durations are milliseconds, and sizes are bytes. Options also accept text from the environment, as docs/reference/connecting.md#options-as-text shows. ' +
        "Java's and KafkaJS's equivalents may have other defaults. The command's flags are in docs/reference/cli.md.",
      contentsOf(sections),
      ...sections.flatMap((section) => sectionOf(section, types, defaults, report)),
    ],
  };
}

/** The members of an options type, or the options that a function declares in place: `options: StoreOptions & { pool: Pool }`. */
function optionsOf(declared: Declared, types: Types): Member[] {
  const { file, node } = declared;
  if (!('params' in node)) return types.membersOf(declared);
  const members: Member[] = [];
  for (const parameter of node.params.filter(({ start }) => file.text.startsWith('options', start))) {
    walk(parameter, (each) => {
      if (each.type === 'TSTypeLiteral') members.push(...ownMembers(each.members, file));
    });
  }
  return members;
}

function contentsOf(sections: readonly OptionSection[]): string {
  const groups: string[][] = [];
  for (const { heading, isSubsection } of sections) {
    if (!isSubsection) groups.push([]);
    groups.at(-1)!.push(linkTo(heading));
  }
  return table(
    ['Part', 'Further options'],
    groups.map(([first, ...rest]) => [first!, rest.join(', ')]),
  );
}

function sectionOf(section: OptionSection, types: Types, defaults: Defaults, report: Report): string[] {
  const evaluated: Readonly<Record<string, unknown>> = Object.assign({}, ...section.sets.map((id) => defaults[id]));
  const members = section.sets.flatMap((id) => optionsOf(types.get(id), types));
  const options = entriesOf(members, report).map((entry) => {
    const { name, docstring } = entry;
    const heading = `${code(name)} (${section.label})`;
    const initial = defaultOf(entry, evaluated[name], report);
    const [java = '', kafkajs = ''] = ['java', 'kafkajs'].map((tag) => tagged(docstring, tag)[0]);
    const facts = [
      `Type: ${typeOf(entry, types, 'full')}`,
      initial === 'required' ? 'Required' : initial !== 'none' && `Default: ${initial}`,
      java && `Java: ${java}`,
      kafkajs && `KafkaJS: ${kafkajs}`,
    ].filter((fact): fact is string => Boolean(fact));
    const type = typeOf(entry, types, 'brief');
    return {
      row: [linkTo(heading, code(name)), type, sentencesOf(initial)[0] ?? '', summaryOf(docstring), java, kafkajs],
      blocks: [`#### ${heading}`, list(facts), ...bodyOf(docstring)],
    };
  });
  const rows = options.map(({ row }) => row);
  return [
    `${section.isSubsection ? '###' : '##'} ${section.heading}`,
    section.introduction ?? docstringAt(types.get(section.sets[0]!)).text,
    rows.length === 0 ? '' : table(['Option', 'Type', 'Default', 'Meaning', 'Java', 'KafkaJS'], rows),
    ...options.flatMap(({ blocks }) => blocks),
  ];
}
