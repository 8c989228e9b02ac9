import { describe, expect, it } from 'vitest';
import { codeProblemsIn, codeSectionsOf } from './codes.ts';
import { withLinks } from './cross-links.ts';
import { parseDocstring, summaryOf } from './docstrings.ts';
import { withSetup } from './examples.ts';
import { limitsOf } from './limits.ts';
import { type Report, table, textOf } from './markdown.ts';
import { cliPage } from './pages/cli.ts';
import { eventsPage } from './pages/events.ts';
import { metricsPage } from './pages/metrics.ts';
import type { OptionLayout, OptionSection } from './pages/option-layout.ts';
import { optionPages } from './pages/options.ts';
import { type ParsedFile, parse } from './sources.ts';
import { alternativesOf, signatureOf, unionOf } from './type-text.ts';
import { Types } from './types.ts';

const fileOf = (text: string, path = 'index.ts'): ParsedFile =>
  parse({ packageName: 'shop', path, text, isEntryPoint: path === 'index.ts' });

/** Runs a step of the generator, and returns its result with the problems that it has reported. */
function reporting<T>(step: (report: Report) => T): { result: T; problems: string[] } {
  const problems: string[] = [];
  return { result: step((problem) => problems.push(problem)), problems };
}

const containing = (...parts: string[]): unknown[] => parts.map((part) => expect.stringContaining(part));

describe('a docstring', () => {
  it('is split at its tags, but not at a decorator in a listing', () => {
    const comment =
      '*\n * Uses {@link Till}.\n * @example\n * ```ts\n * @Injectable\n * class A {}\n * ```\n * @java `acks`\n ';
    expect(parseDocstring(comment)).toEqual({
      text: 'Uses `Till`.',
      tags: [
        { name: 'example', text: '```ts\n@Injectable\nclass A {}\n```' },
        { name: 'java', text: '`acks`' },
      ],
    });
  });

  it.each([
    ['* Opens `a. b` in 0.10.\n * Then it sells. ', 'Opens `a. b` in 0.10.'],
    ['* One of these:\n * - the first ', 'One of these.'],
    ['* @defaultValue `1` ', ''],
  ])('%j stands in a table as %j', (comment, summary) => {
    expect(summaryOf(parseDocstring(comment))).toBe(summary);
  });
});

describe('a printed type', () => {
  const declarations = `
    type Mode = 'fast' | Uppercase<'fast'> | ((till: Till<1>) => void);
    const codecs = { gzip: 1, zstd: 2 } as const;
    interface Till<Size> { at?: Date | string | undefined }`;
  function memberOf(type: string) {
    const file = fileOf(`${declarations} interface Shop<Names extends string | readonly string[]> { field: ${type} }`);
    const types = new Types([file]);
    return { node: types.membersOf(types.get('shop/Shop'))[0]!.type, file, types };
  }

  it.each([
    ['number | undefined', 'number', 'number'],
    ['Mode', "'fast' | ((till: Till) => void)", "'fast' | function"],
    ['Names', 'string | string[]', 'string | string[]'],
    ['readonly (string | RegExp)[]', '(string | RegExp)[]', '(string | RegExp)[]'],
    ['keyof typeof codecs', "'gzip' | 'zstd'", "'gzip' | 'zstd'"],
    ["Exclude<Till<1>['at'], string>", 'Date', 'Date'],
    ['{ readonly a: 1; b?: 2 | undefined }', '{ a: 1; b?: 2 }', '{ a, b }'],
    ["Omit<Till<1>, 'at'>", "Omit<Till, 'at'>", 'Till'],
  ])('of %s is %s, and %s in a table', (type, full, brief) => {
    const { node, ...context } = memberOf(type);
    expect(unionOf(alternativesOf(node, { ...context, detail: 'full' }))).toBe(full);
    expect(unionOf(alternativesOf(node, { ...context, detail: 'brief' }))).toBe(brief);
  });

  it('of a function is its signature, in which a destructured parameter gets a name', () => {
    const { node, ...context } = memberOf('({ at }: SeekTarget, mode?: Mode | undefined) => Promise<void>');
    expect(signatureOf('seek', node, { ...context, detail: 'named' })).toBe(
      'seek(target: SeekTarget, mode?: Mode): Promise<void>',
    );
  });
});

describe('a page of options', () => {
  const source = `
    export interface ShopOptions {
      /** The name. */
      readonly name: string;
      /**
       * How long to wait. It covers retries.
       *
       * With 0, nothing waits.
       * @defaultValue \`30000\`
       * @java \`request.timeout.ms\`
       */
      readonly timeoutMs?: number | undefined;
    }`;
  const shop: OptionSection = { heading: 'Shop', label: 'shop', introduction: '', sets: ['shop/ShopOptions'] };
  /** Each section gets a page, which is named after its label. */
  const layoutOf = (...sections: OptionSection[]): OptionLayout => ({
    pages: sections.map((section) => ({
      name: section.label,
      title: 'Options',
      introduction: '',
      sections: [section],
    })),
    unlisted: [],
  });
  const generateAll = (layout: OptionLayout, entry: string, timeoutMs = 30_000, inner = '') =>
    reporting((report) => {
      const types = new Types([fileOf(entry), fileOf(inner, 'inner.ts')]);
      return Object.values(optionPages(types, layout, { 'shop/ShopOptions': { timeoutMs } }, report)).map(textOf);
    });
  function generate(entry: string, timeoutMs?: number, inner?: string) {
    const { result, problems } = generateAll(layoutOf(shop), entry, timeoutMs, inner);
    return { result: result[0]!, problems };
  }

  it('has a row for each option, a heading for one with details, and the names in other clients outside its tables', () => {
    const { result, problems } = generate(source);
    expect(problems).toEqual([]);
    expect(result).toMatch(/^<!-- generated from /);
    expect(result.match(/^\|.+/gm)).toEqual([
      '| Option | Meaning |',
      '| --- | --- |',
      '| `name` | The name.<br>Type: `string`. Required. |',
      '| [`timeoutMs`](#timeoutms-shop) | How long to wait. It covers retries.<br>Type: `number`. Default: `30_000`. |',
    ]);
    expect(result.match(/^#.+/gm)).toEqual([
      '# Options',
      '## Shop',
      '### `timeoutMs` (shop)',
      '## Names in Java and KafkaJS',
    ]);
    expect(result).toContain('(shop)\n\nWith 0, nothing waits.\n\n## Names');
    expect(result).toContain('- [`timeoutMs`](#timeoutms-shop): `request.timeout.ms` in Java');
  });

  it('gives a type below the heading only if the row abbreviates it', () => {
    expect(generate(source.replace('number | undefined', 'number | false')).result).not.toContain('Full type');
    const { result } = generate(source.replace('number | undefined', 'number | (() => number)'));
    expect(result).toContain('Type: `number`, `function`.');
    expect(result).toContain('(shop)\n\nFull type: `number | (() => number)`.');
  });

  describe('whose section has a base', () => {
    const entry = `${source} export interface MallOptions { /** The floors. */ floors?: number }`;
    const mall: OptionSection = {
      heading: 'Mall',
      label: 'mall',
      introduction: '',
      sets: ['shop/MallOptions'],
      base: 'shop/ShopOptions',
    };
    const pagesWith = (more: Partial<OptionSection>) => generateAll(layoutOf({ ...mall, ...more }, shop), entry);
    const namesIn = (page: string) => page.match(/(?<=^\| \[?`)\w+/gm);

    it("lists the base's options too, without the refused ones", () => {
      expect(namesIn(pagesWith({}).result[0]!)).toEqual(['floors', 'name', 'timeoutMs']);
      expect(namesIn(pagesWith({ without: ['name'] }).result[0]!)).toEqual(['floors', 'timeoutMs']);
    });

    it('leads with a table of the common options, and has one row for each option', () => {
      const { result, problems } = pagesWith({ common: ['timeoutMs', 'name'] });
      expect(problems).toEqual([]);
      expect(result[0]!.split('The other options').map(namesIn)).toEqual([['timeoutMs', 'name'], ['floors']]);
    });

    it('reports a common option that is gone or refused, and a required one that is not common', () => {
      expect(pagesWith({ common: ['size', 'floors'], without: ['floors'] }).problems).toEqual(
        containing('common option size', 'common option floors', 'Mall requires name'),
      );
    });

    it('shares the details of an option with the other page, and can leave them to it', () => {
      const [first, second] = pagesWith({}).result;
      expect(first).toContain('### `timeoutMs` (mall)');
      expect(second).toContain('| [`timeoutMs`](mall.md#timeoutms-mall) |');
      expect(second).not.toContain('###');
      expect(pagesWith({ linksDetails: true }).result).toEqual(
        containing('| [`timeoutMs`](shop.md#timeoutms-shop) |', '### `timeoutMs` (shop)'),
      );
    });

    it('never links to the details of an option with another default', () => {
      expect(pagesWith({ changes: { timeoutMs: { default: '`5`' } } }).result).toEqual([
        expect.stringMatching(/Default: `5`.*### `timeoutMs` \(mall\)/s),
        expect.stringMatching(/Default: `30_000`.*### `timeoutMs` \(shop\)/s),
      ]);
    });

    it('reports a change or a refusal of an option that is gone', () => {
      expect(pagesWith({ without: ['size'], changes: { price: {} } }).problems).toEqual(
        containing('Mall has no option size', 'Mall has no option price'),
      );
    });
  });

  it.each([
    ['an option without a docstring', source.replace('/** The name. */', ''), 'index.ts:4: name has no docstring'],
    [
      'an options type without a section',
      `${source} export interface TillOptions { size: 1 }`,
      'shop/TillOptions has no section',
    ],
    [
      'inline options without a section',
      `${source} export function till(options: { size: 1 }) {}`,
      'shop/till has no section',
    ],
    ['a default that is not documented', source.replace(/@defaultValue.*/, ''), 'timeoutMs defaults to `30000`'],
  ])('reports %s', (_, entry, problem) => {
    expect(generate(entry).problems).toEqual(containing(problem));
  });

  it('reports a documented default that differs from the evaluated one', () => {
    expect(generate(source, 3_000).problems).toEqual(containing('timeoutMs defaults to `3000`'));
  });

  it('lists what an options type takes from another type with Omit', () => {
    const { result } = generate(`
      interface Item { /** The size. */ size?: 1; /** The price. */ price?: 2 }
      export type ShopOptions = Omit<Item, 'price'>;`);
    expect(result.match(/^\| `\w+`/gm)).toEqual(['| `size`']);
  });

  it('needs a section for a type only once an entry point exports it', () => {
    const inner = 'export interface TillOptions { size: number }';
    expect(generate(source, 30_000, inner).problems).toEqual([]);
    const entry = `${source} export type { TillOptions } from './inner.ts';`;
    expect(generate(entry, 30_000, inner).problems).toEqual(containing('shop/TillOptions has no section'));
  });
});

describe('the events page', () => {
  const source = `
    export type ShopEvent = /** It opened. */ | { type: 'opened' } /** It sold. */ | ({ type: 'sold'; /** In cents. */ price: number } & Item);
    interface Item { id?: string }`;
  const sections = [{ heading: 'Shop', label: 'shop', introduction: '', id: 'shop/ShopEvent' }];
  const generate = (entry: string) =>
    reporting((report) => textOf(eventsPage(new Types([fileOf(entry)]), sections, report)));

  it('has a row for each event with its fields, and a heading only for one with details', () => {
    const { result, problems } = generate(source);
    expect(problems).toEqual([]);
    expect(result).toContain('| `sold` | It sold.<br>`price` (`number`): In cents.<br>`id` (`string`, optional) |');
    expect(result).not.toContain('###');
    const detailed = generate(source.replace('It sold.', 'It sold.\n *\n * Refunds do not count.')).result;
    expect(detailed).toContain('| [`sold`](#sold-shop) | It sold. |');
    expect(detailed).toContain(
      '### `sold` (shop)\n\nIt sold.\n\nRefunds do not count.\n\n- `price` (`number`): In cents.\n- `id` (`string`, optional)',
    );
  });

  it('describes a common field once, but not another field of that name', () => {
    const { result } = generate(`
      export type ShopEvent =
        /** It counted. */ | { type: 'counted'; /** How many. */ item: number }
        /** It moved. */ | { type: 'sold' | 'lost' | 'found'; /** Its name. */ item: string };`);
    expect(result.match(/.*Its name.*/g)).toEqual(['- `item` (`string`): Its name.']);
    expect(result).toContain('| `lost` | It moved.<br>Common fields: `item`. |');
    expect(result).toContain('| `counted` | It counted.<br>`item` (`number`): How many. |');
  });

  it('reports an event without a docstring, and hooks without a section', () => {
    expect(generate(source.replace('/** It sold. */', '')).problems).toEqual(containing('sold has no docstring'));
    expect(generate(`${source} export interface ShopHooks { onSale(): void }`).problems).toEqual(
      containing('shop/ShopHooks has no section'),
    );
  });
});

describe('the codes', () => {
  it('are read with their section, classes and sentence, and one without a sentence is reported', () => {
    const source = `export type ErrorCode =
      // ## Shop (ShopError)
      // These are rare.
      /** The shop is closed. */
      | 'CLOSED'
      /** \`TillError\`, \`ShopError\`: The till is empty. */
      | 'EMPTY'
      // ## Other
      | 'MUTE';`;
    const { result, problems } = reporting((report) =>
      codeSectionsOf(new Types([fileOf(source)]).get('shop/ErrorCode'), report),
    );
    expect(result).toMatchObject([
      {
        title: 'Shop',
        introduction: 'These are rare.',
        codes: [
          { name: 'CLOSED', classes: ['ShopError'], docstring: { text: 'The shop is closed.' } },
          { name: 'EMPTY', classes: ['TillError', 'ShopError'], docstring: { text: 'The till is empty.' } },
        ],
      },
      { title: 'Other', codes: [{ name: 'MUTE', classes: [] }] },
    ]);
    expect(problems).toEqual(containing('index.ts:9: MUTE has no sentence'));
  });

  it.each([
    ['', false],
    ["type Listed = 'GONE'", false],
    ["code === 'GONE'", false],
    ["code === ('GONE' satisfies ErrorCode)", false],
    ["switch (code) { case 'GONE': }", false],
    ["fail('Gone.', 'GONE')", true],
    ["fail({ code: 'GONE' satisfies ErrorCode })", true],
  ])('must be used, given "%s"', (text, isUsed) => {
    expect(codeProblemsIn([fileOf(text)], new Set(['GONE']))).toEqual(
      isUsed ? [] : ['GONE is listed, but nothing uses it'],
    );
  });

  it("must be listed, unless they are Kafka's error names or are only compared", () => {
    const problemsOf = (text: string): string[] => codeProblemsIn([fileOf(text)], new Set());
    expect(problemsOf("process.emitWarning('Late.', { code: 'SENDONCE_LATE' })")).toEqual(
      containing('SENDONCE_LATE is not listed'),
    );
    expect(problemsOf("retry('NOT_COORDINATOR', code === 'ECONNRESET')")).toEqual([]);
  });
});

describe('a limit', () => {
  it('is found in a docstring and in line comments, and ends with its paragraph', () => {
    const source = `
      /**
       * Opens the shop.
       *
       * @limit Redis: It is lost. Set
       * \`maxKeys\`.
       * @limit Outbox: It is late. Wait.
       *
       * This is no limit.
       */
      // @limit Calls: It repeats.
      // Pass the call key.
      open();
      // This is no limit either.`;
    expect(reporting((report) => limitsOf(fileOf(source), report))).toEqual({
      result: [
        { feature: 'Redis', text: 'It is lost. Set `maxKeys`.' },
        { feature: 'Outbox', text: 'It is late. Wait.' },
        { feature: 'Calls', text: 'It repeats. Pass the call key.' },
      ],
      problems: [],
    });
  });

  it.each([
    ['@limit Tills: It is lost. Wait.', '"Tills", which is not a feature'],
    ['@limit It is lost. Wait.', 'needs the form'],
    ['@limit Redis: It is lost.', 'needs the form'],
    ['@limit Redis: It is lost. Wait', 'needs the form'],
  ])('is reported if it is written as %j', (comment, problem) => {
    expect(reporting((report) => limitsOf(fileOf(`// ${comment}`), report))).toEqual({
      result: [],
      problems: containing(problem),
    });
  });
});

describe('the links of a page', () => {
  const pageAt = (path: string) => (path === 'docs/guide/calls.md' ? '# Calls\n## When a call fails' : undefined);
  const linked = (text: string) =>
    withLinks(text, 'docs/reference/client.md', { pageAt, codes: new Set(['NOT_IDLE', 'COMMIT']) });

  it.each([
    ['See docs/guide/calls.md.', 'See [Calls](../guide/calls.md).'],
    ['docs/guide/calls.md#when-a-call-fails', '[When a call fails](../guide/calls.md#when-a-call-fails)'],
    ['"When a call\nfails" in docs/guide/calls.md', '[When a call fails](../guide/calls.md#when-a-call-fails)'],
    ['`NOT_IDLE` after `COMMIT`', '[`NOT_IDLE`](errors.md#not_idle) after `COMMIT`'],
    ['One.<br>Two.', 'One.<br>Two.'],
    ['<Word> and {{ and `<T>`', '&lt;Word> and &#123;{ and `<T>`'],
  ])('turn %j into %j', (text, expected) => {
    expect(linked(text)).toEqual({ text: expected, dead: [] });
  });

  it('leave headings, links, comments and listings alone', () => {
    const text = '## `NOT_IDLE`\n[`NOT_IDLE`](a.md)\n<!-- docs/gone.md -->\n```ts\nf<T>(); // docs/gone.md\n```';
    expect(linked(text)).toEqual({ text, dead: [] });
  });

  it('report a missing page and a missing heading', () => {
    expect(linked('docs/gone.md and docs/guide/calls.md#gone').dead).toEqual([
      'docs/gone.md',
      'docs/guide/calls.md#gone',
    ]);
  });
});

it('an example gets a hidden setup for the names that it uses and does not declare', () => {
  const listing = "```ts\nimport { z } from 'sendonce';\nconst producer = await open(pool, z);\n```";
  expect(withSetup(listing)).toBe(`<!-- setup declare const pool: import('pg').Pool; -->\n${listing}`);
});

it('a table keeps each cell on one line, and escapes its bars', () => {
  expect(table(['A', 'B'], [['x |\n y', '']])).toBe('| A |\n| --- |\n| x \\| y |');
});

it("the command's page has a heading for each command, and Kafka's flags once", () => {
  const help = (name: string) => ({
    name,
    description: 'show it',
    text: `Usage: ${name}\n\nKafka; also:\n  --brokers LIST`,
  });
  const page = textOf(cliPage([help('sendonce'), help('outbox verify')]));
  expect(page).toContain('| [`outbox verify`](#outbox-verify) | Show it. |');
  expect(page).toContain('## `outbox verify`\n\n```text\nUsage: outbox verify\n```');
  expect(page.match(/--brokers/g)).toHaveLength(1);
});

it("the metrics page has the catalogue's docstrings, and a metric outside the catalogue is reported", () => {
  const catalogue = '/** They are exact. */ export const counters = { /** Refunds count too. */ sales: counter() };';
  const files = [
    fileOf(catalogue, 'packages/otel/src/metrics/catalogue.ts'),
    fileOf("meter.createCounter('shop.visits')"),
  ];
  const counters = { sales: { name: 'shop.sales', unit: '{sale}', description: 'Sales.' } };
  const { result, problems } = reporting((report) => textOf(metricsPage(files, { counters }, report)));
  expect(result).toContain('## Counters\n\nThey are exact.\n\n| Metric | Unit | Meaning |');
  expect(result).toContain('### `shop.sales`\n\nRefunds count too.');
  expect(problems).toEqual(containing('shop.visits is not in the catalogue'));
});
