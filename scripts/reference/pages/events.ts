import { docstringAt, summaryOf } from '../docstrings.ts';
import { bodyOf, describe, entriesOf, typeOf } from '../entries.ts';
import { exportsOf } from '../exports.ts';
import { code, linkTo, list, type Page, type Report, table } from '../markdown.ts';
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

function eventsOf({ id, label }: EventSection, types: Types, report: Report): string[] {
  const events = variantsOf(types.get(id), types).map(({ name, tag, fields }) => {
    const heading = `${code(name)} (${label})`;
    const docstring = describe(name, [tag], report);
    const lines = fields.map((field) => {
      const about = docstringAt(field);
      const type = typeOf({ name: field.name, members: [field], docstring: about }, types, 'full');
      return `${code(field.name)} (${type}${field.isOptional ? ', optional' : ''})${about.text && `: ${about.text}`}`;
    });
    return {
      row: [linkTo(heading, code(name)), fields.map((field) => code(field.name)).join(', '), summaryOf(docstring)],
      blocks: [`### ${heading}`, ...bodyOf(docstring), list(lines)],
    };
  });
  return [
    table(
      ['Type', 'Fields', 'Meaning'],
      events.map(({ row }) => row),
    ),
    ...events.flatMap(({ blocks }) => blocks),
  ];
}

function hooksOf({ id, label }: EventSection, types: Types, report: Report): string[] {
  const hooks = entriesOf(types.membersOf(types.get(id)), report).map((entry) => {
    const heading = `${code(entry.name)} (${label})`;
    return {
      row: [linkTo(heading, code(entry.name)), summaryOf(entry.docstring)],
      blocks: [`### ${heading}`, typeOf(entry, types, 'full'), ...bodyOf(entry.docstring)],
    };
  });
  return [
    table(
      ['Hook', 'Meaning'],
      hooks.map(({ row }) => row),
    ),
    ...hooks.flatMap(({ blocks }) => blocks),
  ];
}
