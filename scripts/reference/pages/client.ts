import { type Docstring, docstringAt, summaryOf, tagged } from '../docstrings.ts';
import { bodyOf, describe, type Entry, hasDetails, joined, typeOf } from '../entries.ts';
import { code, linkTo, type Page, type Report, table } from '../markdown.ts';
import { locationOf } from '../sources.ts';
import { signatureOf } from '../type-text.ts';
import type { Declared, Member, Types } from '../types.ts';
import { type ApiSection, apiSections, describingTypes, prefixesWithExamples } from './client-layout.ts';
import { deliveryOptions } from './delivery-options.ts';

interface ApiEntry extends Entry {
  /** The name in its heading, such as `sendonce.publish`. */
  readonly title: string;
  /** Undefined for a field. */
  readonly signature: string | undefined;
}

export function clientPage(types: Types, report: Report): Page {
  const sections = apiSections.map((section) => ({ section, entries: entriesIn(section, types, report) }));
  const contents = sections.map(({ section, entries }) => [linkTo(section.heading), entries.map(labelOf).join(', ')]);
  return {
    origin: 'the docstrings of the client, the consumer and the producer',
    blocks: [
      '# The client',
      'This page describes the methods and fields of the client, the consumer and the producer. For their options, see ' +
        'docs/reference/options.md, docs/reference/part-options.md and [which of those cannot be combined](#delivery-options).',
      table(['Object', 'Members'], contents),
      ...sections.flatMap(({ section, entries }) => sectionOf(section, entries, types)),
      ...deliveryOptions,
    ],
  };
}

const typesDescribing = (title: string, types: Types): Declared[] =>
  (describingTypes[title] ?? []).map((id) => types.get(id));

/** A field that one sentence describes stands only in its section's table. */
const hasHeading = ({ signature, docstring }: ApiEntry): boolean => signature !== undefined || hasDetails(docstring);

const labelOf = (entry: ApiEntry): string =>
  hasHeading(entry) ? linkTo(entry.title, code(entry.name)) : code(entry.name);

/** The overloads of a function. The one with an example is the usual one, and comes first. */
function overloadsOf(id: string, types: Types): Member[] {
  const examplesOf = (member: Member): number => tagged(docstringAt(member), 'example').length;
  return types
    .overloads(id)
    .map(({ node, file, start }): Member => ({ file, start, name: id.split('/')[1]!, isOptional: false, type: node }))
    .toSorted((a, b) => examplesOf(b) - examplesOf(a));
}

function laterOverloadOf(overload: Member, types: Types): Docstring {
  const { text, tags } = docstringAt(overload);
  const signature = signatureOf(overload.name, overload.type, { types, file: overload.file, detail: 'named' });
  return { text: text && `**Also:** ${code(signature ?? overload.name)}\n\n${text}`, tags };
}

function entriesIn({ prefix, sources }: ApiSection, types: Types, report: Report): ApiEntry[] {
  const entries = new Map<string, ApiEntry>();
  for (const source of sources) {
    const [id = '', only] = source.split('.');
    const isFunction = 'params' in types.get(id).node;
    const all = isFunction ? overloadsOf(id, types) : types.membersOf(types.get(id));
    for (const [name, members] of Map.groupBy(all, (member) => member.name)) {
      if (entries.has(name) || name !== (only ?? name)) continue;
      const title = isFunction ? name : `${prefix}${name}`;
      const { type, file, start } = members[0]!;
      const docstring = joined([
        describe(name, members.slice(0, 1), report),
        ...members.slice(1).map((overload) => laterOverloadOf(overload, types)),
        // The first paragraph of a type's docstring only says whose type it is.
        ...typesDescribing(title, types)
          .map(docstringAt)
          .map(({ text, tags }) => ({ text: text.replace(/^.*?(\n\n|$)/s, ''), tags })),
      ]);
      const signature = signatureOf(name, type, { types, file, detail: 'named' });
      if (signature !== undefined && prefixesWithExamples.includes(prefix) && tagged(docstring, 'example').length === 0)
        report(`${locationOf(file, start)}: ${title} has no @example`);
      entries.set(name, { name, title, members, docstring, signature });
    }
  }
  return [...entries.values()];
}

function sectionOf({ heading, introduction }: ApiSection, entries: readonly ApiEntry[], types: Types): string[] {
  const rows = entries.map((entry) => [
    labelOf(entry),
    entry.signature
      ? code('function')
      : `${typeOf(entry, types, 'brief')}${entry.members[0]!.isOptional ? ' (optional)' : ''}`,
    summaryOf(entry.docstring),
  ]);
  return [
    `## ${heading}`,
    introduction,
    ...typesDescribing(heading, types).flatMap((declared) => bodyOf(docstringAt(declared))),
    table(['Name', 'Type', 'Meaning'], rows),
    ...entries
      .filter(hasHeading)
      .flatMap((entry) => [
        `### ${code(entry.title)}`,
        entry.signature ? code(entry.signature) : `Type: ${typeOf(entry, types, 'full')}`,
        ...bodyOf(entry.docstring),
      ]),
  ];
}
