import { type Docstring, docstringAt, summaryOf } from '../docstrings.ts';
import { bodyOf, describe, entriesOf, fitsRow, rowTextOf, typeOf } from '../entries.ts';
import { exportsOf } from '../exports.ts';
import { code, lines, linkTo, list, type Page, type Report, table } from '../markdown.ts';
import { stringOf } from '../sources.ts';
import type { Declared, Member, Types } from '../types.ts';

export interface EventSection {
  readonly heading: string;
  /** Follows each name in its heading, since several parts have an event of the same name. */
  readonly label: string;
  readonly introduction: string;
  /** A union of events, or an interface of hooks, as `package/Name`. */
  readonly id: string;
}

export const eventSections: readonly EventSection[] = [
  {
    heading: 'Producer events',
    label: 'producer',
    introduction: 'Receive these events with `createProducer({ hooks: { onEvent(event, producer) { … } } })`.',
    id: 'producer-core/ProducerEvent',
  },
  {
    heading: 'Consumer events',
    label: 'consumer',
    introduction: 'Receive these events with `hooks: { onEvent(event) { … } }` in `consume` or `createConsumer`.',
    id: 'consumer/ConsumerEvent',
  },
  {
    heading: 'Producer hooks',
    label: 'producer',
    introduction: "`hooks: channelHooks()` publishes the producer's hooks on `diagnostics_channel`.",
    id: 'producer-core/ProducerHooks',
  },
  { heading: 'Consumer hooks', label: 'consumer', introduction: '', id: 'consumer/ConsumerHooks' },
  { heading: 'Deduplicator hooks', label: 'deduplicator', introduction: '', id: 'consumer-dedup/DedupHooks' },
  { heading: 'Outbox hooks', label: 'outbox', introduction: '', id: 'outbox/OutboxHooks' },
  {
    heading: 'Cluster events',
    label: 'cluster',
    introduction:
      "To follow an in-memory cluster's events, call `cluster.onEvent(listener, types)`. `cluster.eventCounts` counts them. " +
      '`cluster.events` keeps at least the last 10,000, except `connection-opened`, `request-sent` and `batch-stored`.',
    id: 'transport-memory/ClusterEvent',
  },
];

export function eventsPage(types: Types, sections: readonly EventSection[], report: Report): Page {
  for (const [id, declared] of exportsOf(types)) {
    const isHooks = id.endsWith('Hooks') && declared.node.type === 'TSInterfaceDeclaration';
    const isListed = isHooks || (id.endsWith('Event') && variantsOf(declared, types).length > 0);
    if (isListed && !sections.some((section) => section.id === id))
      report(`${declared.file.path}: ${id} has no section; add it to scripts/reference/pages/events.ts`);
  }
  return {
    origin: 'the docstrings of the hooks and their events',
    blocks: [
      '# Hook events',
      'Hooks report what happens inside the producer and the consumer, such as an outage. They are called synchronously, so keep them short. ' +
        'An exception in a hook never fails a send or a handler.',
      list(sections.map(({ heading }) => linkTo(heading))),
      ...sections.flatMap((section) => [
        `## ${section.heading}`,
        section.introduction,
        ...(section.id.endsWith('Hooks') ? hooksOf : eventsOf)(section, types, report),
      ]),
    ],
  };
}

/** One kind of event. `tag` is its field `type`. */
interface Variant {
  readonly name: string;
  readonly tag: Member;
  readonly fields: readonly Member[];
}

function variantsOf({ file, node }: Declared, types: Types): Variant[] {
  if (node.type !== 'TSTypeAliasDeclaration') return [];
  return types.variantsOf(node.typeAnnotation, file).flatMap((members) => {
    const tag = members.find(({ name }) => name === 'type');
    const fields = members.filter((member) => member !== tag);
    return (tag?.type?.type === 'TSUnionType' ? tag.type.types : [tag?.type]).flatMap((literal) =>
      literal?.type === 'TSLiteralType' ? [{ name: stringOf(literal.literal)!, tag: tag!, fields }] : [],
    );
  });
}

interface Described {
  readonly name: string;
  readonly docstring: Docstring;
  /** The fields or the signature, as lines. */
  readonly facts: readonly string[];
}

/** A table, followed by a heading for each event or hook that its row cannot hold. */
function blocksOf(column: string, label: string, all: readonly Described[], legend: readonly string[] = []): string[] {
  const headingOf = (name: string): string => `${code(name)} (${label})`;
  const rows = all.map(({ name, docstring, facts }) =>
    fitsRow(docstring)
      ? [code(name), lines(rowTextOf(docstring), ...facts)]
      : [linkTo(headingOf(name), code(name)), summaryOf(docstring)],
  );
  return [
    ...legend,
    table([column, 'Meaning'], rows),
    ...all
      .filter(({ docstring }) => !fitsRow(docstring))
      .flatMap(({ name, docstring, facts }) => [`### ${headingOf(name)}`, ...bodyOf(docstring), list(facts)]),
  ];
}

/** A field that so many events share is described once, above their table. */
const minSharingEvents = 3;

function eventsOf({ id, label }: EventSection, types: Types, report: Report): string[] {
  const lineOf = (field: Member): string => {
    const about = docstringAt(field);
    const type = typeOf({ name: field.name, members: [field], docstring: about }, types, 'full');
    return `${code(field.name)} (${type}${field.isOptional ? ', optional' : ''})${about.text && `: ${about.text}`}`;
  };
  const variants = variantsOf(types.get(id), types);
  const allFields = variants.flatMap(({ fields }) => fields);
  // A name has only one shared meaning, which is its most frequent one.
  const shared = [...Map.groupBy(allFields, ({ name }) => name).values()].flatMap((fields) => {
    const [line, same] = [...Map.groupBy(fields, lineOf)].toSorted((a, b) => b[1].length - a[1].length)[0]!;
    return same.length >= minSharingEvents ? line : [];
  });
  const events = variants.map(({ name, tag, fields }): Described => {
    const names = fields.filter((field) => shared.includes(lineOf(field))).map((field) => code(field.name));
    const own = fields.map(lineOf).filter((line) => !shared.includes(line));
    const facts = names.length === 0 ? own : [...own, `Common fields: ${names.join(', ')}.`];
    return { name, docstring: describe(name, [tag], report), facts };
  });
  return blocksOf(
    'Type',
    label,
    events,
    shared.length === 0 ? [] : ['Several events have these common fields:', list(shared)],
  );
}

function hooksOf({ id, label }: EventSection, types: Types, report: Report): string[] {
  const hooks = entriesOf(types.membersOf(types.get(id)), report);
  return blocksOf(
    'Hook',
    label,
    hooks.map((hook) => ({ ...hook, facts: [typeOf(hook, types, 'full')] })),
  );
}
