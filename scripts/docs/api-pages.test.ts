import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { nameOf, parse, walk } from '../reference/sources.ts';
import { repositoryRoot } from '../workspaces.ts';
import { examplesOf } from './examples.ts';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');
const client = read('docs/reference/client.md');
const producing = read('docs/reference/producing.md');

/** Returns the public members that these types declare themselves. The file's path is below `packages`. */
function membersOf(path: string, ...types: string[]): string[] {
  const { program } = parse({ packageName: '', path, text: read(`packages/${path}`), isEntryPoint: false });
  return types.flatMap((type) => {
    const declaration = program.body.find(
      (node) => node.type === 'ExportNamedDeclaration' && nameOf(Object(node.declaration).id) === type,
    );
    if (declaration === undefined) throw new Error(`${path} does not export ${type}.`);
    const names = new Set<string>();
    let memberEnd = 0;
    walk(declaration, (node) => {
      // A node that starts inside a member is part of that member's type or body.
      if (!('key' in node) || node.start < memberEnd) return;
      memberEnd = node.end;
      const name = nameOf(node.key);
      if (name !== undefined && name !== 'constructor') names.add(name);
    });
    return [...names];
  });
}

function sectionOf(page: string, heading: string): string {
  return page.split(/^#+ /m).find((section) => section.startsWith(`${heading}\n`)) ?? '';
}

/** Returns the names in headings, and in the first column of tables. */
function entriesOf(markdown: string): string[] {
  return [...markdown.matchAll(/^(?:#+|\|) (`[^|\n]+`)/gm)].flatMap(([, cell]) =>
    cell!.replaceAll('`', '').split(', '),
  );
}

const context = [
  ...membersOf('client/src/model/context.ts', 'TransactionContext', 'HandlerContext'),
  ...membersOf('consumer-dedup/src/model/handler.ts', 'LeaseContext', 'LeaseBatchContext'),
  // Only the handlers of `createConsumer` get `group`, for Kafka transactions.
  ...membersOf('consumer/src/model/handler.ts', 'MessageContext', 'BatchMarks').filter((name) => name !== 'group'),
];
const record = membersOf('producer-core/src/record/record.ts', 'ProducerRecord');
const published = [
  ...record,
  ...membersOf('outbox/src/model/delay.ts', 'OutboxRecord'),
  ...membersOf('client/src/model/event.ts', 'OutgoingEvent'),
];

describe('the API pages', () => {
  it.each([
    ['sendonce', client, membersOf('client/src/client.ts', 'Client')],
    ['context', client, context],
    ['consumer', client, membersOf('consumer/src/consumer.ts', 'Consumer')],
    ['producer', producing, membersOf('producer-core/src/api/abstract-producer.ts', 'Producer')],
    ['pool', producing, membersOf('producer-core/src/pool/producer-pool.ts', 'ProducerPool')],
  ])('describe exactly the members of %s', (owner, page, members) => {
    const described = entriesOf(page).filter((entry) => entry.startsWith(`${owner}.`));
    expect(new Set(described)).toEqual(new Set(members.map((name) => `${owner}.${name}`)));
  });

  it.each([
    ['A published event', client, published],
    ['A handled event', client, membersOf('consumer/src/model/message.ts', 'ConsumerMessage')],
    ['Records', producing, record],
  ])('list exactly the fields of the type under "%s"', (heading, page, fields) => {
    expect(new Set(entriesOf(sectionOf(page, heading)))).toEqual(new Set(fields));
  });

  const pages = client + producing;
  it.each(pages.match(/(?<=^#+ `)[\w.]+(?=`$)/gm)!)('give %s a signature, an example and its errors', (method) => {
    const section = sectionOf(pages, `\`${method}\``);
    const name = method.split('.').at(-1);
    expect(section).toMatch(new RegExp(`^\`${name}[(<].*\\): .+\`$`, 'm'));
    expect(examplesOf(section)[0]?.code).toContain(`${name}(`);
    expect(section).toContain('**Errors:**');
  });
});

// Docstrings are not compiled, but the manual's listings are.
it.each([
  ['client/src/create-client.ts', 1, client],
  ['client/src/client.ts', 3, client],
  ['client/src/model/context.ts', 2, client],
  ['producer-core/src/producer/create-producer.ts', 1, producing],
  ['producer-core/src/pool/producer-pool.ts', 1, producing],
  ['consumer-dedup/src/deduplicator.ts', 1, read('packages/consumer-dedup/README.md')],
])('the docstrings of %s take their examples from the manual', (path, count, page) => {
  const comments = read(`packages/${path}`).replaceAll(/^ *\* ?/gm, '');
  const examples = comments.match(/(?<=@example\n```ts\n)[\s\S]+?(?=```)/g) ?? [];
  expect(examples).toHaveLength(count);
  for (const example of examples) expect(page).toContain(example);
});
