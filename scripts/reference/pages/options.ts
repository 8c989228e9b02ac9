/**
 * The pages of options. An option's row has its first paragraph, its type and its default, and any further paragraphs stand under a
 * heading. A long section leads with a table of the options that most services set. Where the client and a part share an option, and it
 * reads the same for both, both rows link to one heading.
 */
import { anchorOf } from '../../docs/links.ts';
import { defaultOf } from '../defaults.ts';
import { docstringAt, firstParagraphOf, tagged, withoutFirstParagraph } from '../docstrings.ts';
import { bodyOf, entriesOf, fitsRow, rowTextOf, typeOf } from '../entries.ts';
import { exportsOf } from '../exports.ts';
import { code, lines, linkTo, list, type Page, type Report, table } from '../markdown.ts';
import { walk } from '../sources.ts';
import { type Declared, isOptionsType, type Member, ownMembers, type Types } from '../types.ts';
import type { OptionLayout, OptionPage, OptionSection } from './option-layout.ts';

/** By set of options, what the package's own option reader returns when only the required ones are given. */
export type Defaults = Readonly<Record<string, object>>;

/** An option as one section shows it. */
interface Option {
  readonly page: OptionPage;
  readonly section: OptionSection;
  readonly name: string;
  readonly heading: string;
  readonly isCommon: boolean;
  readonly cell: string;
  /** What stands below its heading. It is empty if the row says everything. */
  readonly details: string;
  /** Its names in Java and KafkaJS. */
  readonly equivalents: string;
}

/** Returns the pages by their names. */
export function optionPages(
  types: Types,
  { pages, unlisted }: OptionLayout,
  defaults: Defaults,
  report: Report,
): Record<string, Page> {
  const placed = new Set([...pages.flatMap(({ sections }) => sections.flatMap(({ sets }) => sets)), ...unlisted]);
  for (const [id, declared] of exportsOf(types)) {
    const mayHaveOptions = isOptionsType(id) || declared.node.type === 'FunctionDeclaration';
    if (mayHaveOptions && !placed.has(id) && membersOf(declared, types).length > 0)
      report(`${declared.file.path}: ${id} has no section; add it to scripts/reference/pages/option-layout.ts`);
  }
  for (const id of unlisted) entriesOf(membersOf(types.get(id), types), report);
  const options = pages.flatMap((page) =>
    page.sections.flatMap((section) => optionsOf(page, section, types, defaults, report)),
  );
  const homeOf = (option: Option): Option => {
    // The details may speak of the row's default, so the rows must be equal too.
    const same = options.filter(
      ({ name, cell, details }) => name === option.name && cell === option.cell && details === option.details,
    );
    return same.find(({ section }) => !section.linksDetails) ?? same[0]!;
  };
  return Object.fromEntries(pages.map((page) => [page.name, pageOf(page, options, homeOf, types)]));
}

/** The members of an options type, or the options that a function declares in place: `options: StoreOptions & { pool: Pool }`. */
function membersOf(declared: Declared, types: Types): Member[] {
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

/** A row abbreviates a longer type, such as a logger's. */
const maxRowTypeLength = 140;

function sentenceOf(initial: string): string {
  if (initial === 'none') return '';
  if (initial === 'required') return ' Required.';
  return ` Default: ${initial.replace(/\.$/, '').replace(/^none: (.+)/, 'none ($1)')}.`;
}

function optionsOf(
  page: OptionPage,
  section: OptionSection,
  types: Types,
  defaults: Defaults,
  report: Report,
): Option[] {
  const { sets, base, common = [], without = [], changes = {} } = section;
  const own = sets.flatMap((id) => membersOf(types.get(id), types));
  const inherited = base === undefined ? [] : membersOf(types.get(base), types);
  const members = [...own, ...inherited.filter(({ name }) => !own.some((each) => each.name === name))];
  for (const name of [...without, ...Object.keys(changes)])
    if (!members.some((member) => member.name === name))
      report(`scripts/reference/pages/option-layout.ts: ${section.heading} has no option ${name}`);
  for (const name of common)
    if (without.includes(name) || !members.some((member) => member.name === name))
      report(`scripts/reference/pages/option-layout.ts: ${section.heading} does not offer its common option ${name}`);
  const evaluated: Readonly<Record<string, unknown>> = Object.assign(
    {},
    ...[base ?? '', ...sets].map((id) => defaults[id]),
  );
  const offered = members.filter(({ name }) => !without.includes(name));
  const rankOf = ({ name }: Member): number => (common.includes(name) ? common.indexOf(name) : common.length);
  offered.sort((a, b) => rankOf(a) - rankOf(b));
  for (const { name, isOptional } of offered)
    if (common.length > 0 && !isOptional && !common.includes(name) && changes[name]?.default === undefined)
      report(`scripts/reference/pages/option-layout.ts: ${section.heading} requires ${name}, so list it as common`);
  return entriesOf(offered, report).map((entry): Option => {
    const { name } = entry;
    const change = changes[name] ?? {};
    const docstring = { ...entry.docstring, text: change.text ?? entry.docstring.text };
    const initial = change.default ?? defaultOf(entry, evaluated[name], report);
    const [fullType, briefType] = [
      change.type ?? typeOf(entry, types, 'full'),
      change.type ?? typeOf(entry, types, 'brief'),
    ];
    const equivalents = ['Java', 'KafkaJS'].flatMap((client) =>
      tagged(docstring, client.toLowerCase()).map((text) => `${text} in ${client}`),
    );
    const isShort = fitsRow(docstring);
    const rowType = isShort && fullType.length <= maxRowTypeLength ? fullType : briefType;
    const isAbbreviated = rowType.replaceAll('`, `', ' | ') !== fullType;
    const details = [isAbbreviated ? `Full type: ${fullType}.` : '', ...bodyOf(withoutFirstParagraph(docstring))];
    return {
      page,
      section,
      name,
      heading: `${code(name)} (${section.label})`,
      isCommon: common.includes(name),
      cell: lines(
        isShort ? rowTextOf(docstring) : firstParagraphOf(docstring),
        `Type: ${rowType}.${sentenceOf(initial)}`,
      ),
      details: isShort ? '' : details.filter(Boolean).join('\n\n'),
      equivalents: equivalents.join(', and '),
    };
  });
}

function pageOf(page: OptionPage, all: readonly Option[], homeOf: (option: Option) => Option, types: Types): Page {
  const labelOf = (option: Option): string => {
    if (option.details === '') return code(option.name);
    const home = homeOf(option);
    return `[${code(option.name)}](${home.page === page ? '' : `${home.page.name}.md`}#${anchorOf(home.heading)})`;
  };
  const sections = page.sections.map((section) => ({
    section,
    options: all.filter((each) => each.section === section),
  }));
  const equivalents = sections.flatMap(({ section, options }) => {
    const items = options.flatMap((option) => (option.equivalents ? `${labelOf(option)}: ${option.equivalents}` : []));
    return items.length === 0 ? [] : [`In ${linkTo(section.heading)}:`, list(items)];
  });
  const equivalentsHeading = 'Names in Java and KafkaJS';
  return {
    origin: 'the docstrings of the options',
    blocks: [
      `# ${page.title}`,
      page.introduction,
      list([...contentsOf(page.sections), ...(equivalents.length === 0 ? [] : [linkTo(equivalentsHeading)])]),
      ...sections.flatMap(({ section, options }) => [
        `## ${section.heading}`,
        section.introduction ?? docstringAt(types.get(section.sets[0]!)).text,
        ...tablesOf(options, labelOf),
        ...options
          .filter((option) => option.details !== '' && homeOf(option) === option)
          .flatMap(({ heading, details }) => [`### ${heading}`, details]),
      ]),
      ...(equivalents.length === 0
        ? []
        : [`## ${equivalentsHeading}`, 'The equivalent options may have other defaults.', ...equivalents]),
    ],
  };
}

function tablesOf(options: readonly Option[], labelOf: (option: Option) => string): string[] {
  const tableOf = (some: readonly Option[]): string =>
    table(
      ['Option', 'Meaning'],
      some.map((option) => [labelOf(option), option.cell]),
    );
  const [common, others] = [options.filter(({ isCommon }) => isCommon), options.filter(({ isCommon }) => !isCommon)];
  if (common.length === 0 || others.length === 0) return [tableOf(options)];
  return [
    'Most services need only these:',
    tableOf(common),
    'The other options are for special cases:',
    tableOf(others),
  ];
}

function contentsOf(sections: readonly OptionSection[]): string[] {
  const groups: string[][] = [];
  for (const { heading, isSubsection } of sections) {
    if (!isSubsection) groups.push([]);
    groups.at(-1)!.push(linkTo(heading));
  }
  return groups.map(([first, ...rest]) => (rest.length === 0 ? first! : `${first}: ${rest.join(', ')}`));
}
