import { docstringAt, summaryOf, tagged } from '../docstrings.ts';
import { bodyOf, describe, type Entry, entriesOf, typeOf } from '../entries.ts';
import { code, linkTo, type Page, type Report, table } from '../markdown.ts';
import { locationOf } from '../sources.ts';
import { signatureOf } from '../type-text.ts';
import type { Member, Types } from '../types.ts';
import { type ApiSection, apiSections, healthTypes } from './client-layout.ts';
import { deliveryOptions } from './delivery-options.ts';

/** An entry, and the name under which the page lists it. */
interface Listed extends Entry {
  readonly title: string;
}

export function clientPage(types: Types, report: Report): Page {
  const sections = apiSections.map((section) => ({ section, entries: listedIn(section, types, report) }));
  const contents = sections.map(({ section, entries }) => [
    linkTo(section.heading),
    entries.map(({ name, title }) => linkTo(title, code(name))).join(', '),
  ]);
  const healthLinks = Object.keys(healthTypes).map((id) => linkTo(headingOf(id), code(id.split('/')[1]!)));
  return {
    origin: 'the docstrings of the client, the consumer and the producer',
    blocks: [
      '# The client',
      'This page describes the methods and fields of the client, the consumer and the producer. docs/reference/options.md has the ' +
        'defaults, and says which options exist. [Some cannot be combined](#delivery-options).',
      table(['Object', 'Members'], [...contents, [linkTo('Health'), healthLinks.join(', ')]]),
      ...sections.flatMap(({ section, entries }) => sectionOf(section, entries, types, report)),
      '## Health',
      ...Object.entries(healthTypes).flatMap(([id, introduction]) => [
        `### ${headingOf(id)}`,
        introduction,
        fieldsOf(id, types, report),
      ]),
      ...deliveryOptions,
    ],
  };
}

/** `ConsumerHealth` alone would have the same anchor as `consumer.health`. */
const headingOf = (id: string): string => `The type ${code(id.split('/')[1]!)}`;

function listedIn({ owner, sources }: ApiSection, types: Types, report: Report): Listed[] {
  const listed: Listed[] = [];
  for (const source of sources) {
    const [id = '', only] = source.split('.');
    const overloads = types.overloads(id);
    if ('params' in overloads[0]!.node) {
      const name = id.split('/')[1]!;
      const members = overloads.map(({ node, ...place }): Member => ({ ...place, name, isOptional: false, type: node }));
      // The overload with the example is the usual one, and comes first.
      members.sort((a, b) => tagged(docstringAt(b), 'example').length - tagged(docstringAt(a), 'example').length);
      listed.push({ name, title: name, members, docstring: describe(name, members, report) });
    } else {
      const isWanted = ({ name }: Member): boolean => (only ?? name) === name && !listed.some((each) => each.name === name);
      const entries = entriesOf(types.membersOf(overloads[0]!).filter(isWanted), report);
      listed.push(...entries.map((entry) => ({ ...entry, title: `${owner}.${entry.name}` })));
    }
  }
  return listed;
}

function sectionOf(section: ApiSection, entries: readonly Listed[], types: Types, report: Report): string[] {
  const parts = entries.map((entry) => {
    const { name, title, members, docstring } = entry;
    const { type, file, start } = members[0]!;
    const signature = signatureOf(name, type, { types, file, detail: 'named' });
    if (signature !== undefined && tagged(docstring, 'example').length === 0)
      report(`${locationOf(file, start)}: ${title} has no @example`);
    return {
      row: [linkTo(title, code(name)), signature ? 'function' : typeOf(entry, types, 'brief'), summaryOf(docstring)],
      blocks: [`### ${code(title)}`, signature ? code(signature) : `Type: ${typeOf(entry, types, 'full')}`, ...bodyOf(docstring)],
    };
  });
  return [
    `## ${section.heading}`,
    section.introduction,
    ...(section.describedBy === undefined ? [] : bodyOf(docstringAt(types.get(section.describedBy)))),
    table(['Name', 'Type', 'Meaning'], parts.map(({ row }) => row)),
    ...parts.flatMap(({ blocks }) => blocks),
  ];
}

function fieldsOf(id: string, types: Types, report: Report): string {
  const rows = entriesOf(types.membersOf(types.get(id)), report).map((entry) => [
    code(entry.name),
    `${typeOf(entry, types, 'brief')}${entry.members[0]!.isOptional ? ', or absent' : ''}`,
    bodyOf(entry.docstring).join(' '),
  ]);
  return table(['Field', 'Type', 'Meaning'], rows);
}
