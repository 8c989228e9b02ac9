import { describe, expect, it } from 'vitest';
import { codeProblemsIn, listedCodes } from './codes.ts';
import { declarationsOf, uncommentedIn } from './declarations.ts';
import { literalsOf } from './literals.ts';
import { parse } from './sources.ts';
import { compareTables } from './tables.ts';

const source = `
export interface ShopOptions {
  readonly name: string;
  /** @defaultValue \`30000\` */
  readonly timeoutMs?: number | undefined;
  readonly mode?: Mode | undefined;
}
type Mode = 'fast' | 'safe' | (() => void);
export type ShopEvent = { atMs: number } & ({ type: 'opened' } | ({ type: 'sold'; price: number } & Item));
interface Item { id: string }
export type ErrorCode = 'SHOP_CLOSED';
export type WarningCode = 'SENDONCE_LOW_STOCK';
export function open() {
  warn('The shelf is nearly empty.', 'SENDONCE_LOW_STOCK');
  throw new Error('Closed.', { code: 'SHOP_CLOSED' });
}`;

const page = `
<!-- reference: shop/ShopOptions -->

| Option | Type | Default | Meaning | Java |
| --- | --- | --- | --- | --- |
| \`name\` | string | required | The name. | |
| \`timeoutMs\` | number | \`30_000\` | The timeout. | |
| \`mode\` | \`'fast'\`, \`'safe'\`, function | \`'safe'\` | The mode. | |

<!-- reference: shop/ShopEvent -->

| Type | Fields | Meaning |
| --- | --- | --- |
| \`opened\` | none | It opened. |
| \`sold\` | price, id | It sold. |

<!-- reference: codes warnings -->

| Code | Meaning |
| --- | --- |
| \`SHOP_CLOSED\`, \`SENDONCE_LOW_STOCK\` | Come back later. |
`;

function check({ entry = source, inner = '', markdown = page, mode = 'safe' } = {}) {
  const files = [
    parse({ packageName: 'shop', path: 'index.ts', text: entry, isEntryPoint: true }),
    parse({ packageName: 'shop', path: 'inner.ts', text: inner, isEntryPoint: false }),
  ];
  const inventory = new Map([
    ...declarationsOf(files, { 'shop/ShopOptions': { mode } }),
    ...listedCodes(files),
    ...literalsOf(files),
  ]);
  const { problems, outdated, updated } = compareTables(inventory, new Map([['page.md', markdown]]));
  return { failures: [...problems, ...codeProblemsIn(files), ...outdated], updated: updated.get('page.md') };
}

const failing = (...parts: string[]) => parts.map((part) => expect.stringContaining(part));

describe('the reference check', () => {
  it('accepts tables that match the source, and leaves them unchanged', () => {
    expect(check()).toEqual({ failures: [], updated: page });
  });

  it.each([
    [
      'an option',
      source.replace('readonly name', 'size?: number; readonly name'),
      'size of shop/ShopOptions has no row',
    ],
    ['an event', source.replace("{ type: 'opened' }", "$& | { type: 'shut' }"), 'shut of shop/ShopEvent has no row'],
    ['an options type', `${source} export interface TillOptions { size: number }`, 'shop/TillOptions has no table'],
    ['an inline option', `${source} export function till(options: { size: 1 }) {}`, 'shop/till has no table'],
    ['a hook', `${source} export interface ShopHooks { onSale(): void }`, 'shop/ShopHooks has no table'],
    ['an error class', `${source} export class ShopError extends Error {}`, 'error-classes has no table'],
  ])('fails when %s is missing', (_, entry, failure) => {
    expect(check({ entry }).failures).toEqual(failing(failure));
  });

  it.each([
    ['an unlisted code', "process.emitWarning('Late.', { code: 'SENDONCE_LATE' })", 'SENDONCE_LATE is not listed'],
    ['a flag', "parseArgs({ options: { port: { type: 'string' } } })", 'shop/flags has no table'],
    ['a flag of commander', "command.option('--port <n>', 'the port')", 'shop/flags has no table'],
    ['a metric outside the catalogue', "meter.createCounter('shop.sales')", 'uncatalogued-metrics has no table'],
  ])('finds %s in any file', (_, inner, failure) => {
    expect(check({ inner }).failures).toEqual(failing(failure));
  });

  it('requires a table for a type only once an entry point exports it', () => {
    const inner = 'export interface TillOptions { size: number }';
    expect(check({ inner }).failures).toEqual([]);
    const entry = `${source} export type { TillOptions } from './inner.ts';`;
    expect(check({ entry, inner }).failures).toEqual(failing('shop/TillOptions has no table'));
  });

  it('ignores Kafka error names and codes that are only compared', () => {
    expect(check({ inner: "retry('NOT_COORDINATOR', code === 'ECONNRESET')" }).failures).toEqual([]);
  });

  it.each([
    ['', false],
    ["code === 'GONE'", false],
    ["code === ('GONE' satisfies ErrorCode)", false],
    ["switch (code) { case 'GONE': }", false],
    ["fail('Gone.', 'GONE')", true],
    ["fail({ code: 'GONE' satisfies ErrorCode })", true],
  ])('requires a row and a use for a listed code, given "%s"', (inner, isUsed) => {
    const entry = source.replace('ErrorCode =', "$& 'GONE' |");
    expect(check({ entry, inner }).failures).toEqual(
      failing('GONE of codes has no row', ...(isUsed ? [] : ['GONE is listed, but nothing uses it'])),
    );
  });

  it('fails for stale rows and tables', () => {
    const withoutName = source.replace('readonly name: string;', '');
    expect(check({ entry: withoutName }).failures).toEqual(failing('name is no longer in shop/ShopOptions'));
    expect(check({ entry: source.replaceAll('SHOP_CLOSED', 'SHUT') }).failures).toEqual(
      failing('SHOP_CLOSED is no longer in codes', 'SHUT of codes has no row'),
    );
    expect(check({ entry: source.replace('export type ShopEvent', 'type ShopEvent') }).failures).toEqual(
      failing('shop/ShopEvent is no longer in the source', 'opened is no longer', 'sold is no longer'),
    );
  });

  it('requires a docstring for each entry of a set that has no table', () => {
    const text = source.replace("({ type: 'opened' }", "(/** It opened. */ { type: 'opened' }");
    const files = [parse({ packageName: 'shop', path: 'index.ts', text, isEntryPoint: true })];
    expect(uncommentedIn(files, new Set(['shop/ShopOptions', 'shop/ShopEvent', 'shop/Gone']))).toEqual(
      failing('3: name of', '6: mode of', '9: type of shop/ShopEvent', 'shop/Gone is no longer'),
    );
  });

  it('fails for a row without a meaning', () => {
    expect(check({ markdown: page.replace('It sold.', '') }).failures).toEqual(failing('`sold` has no Meaning'));
  });

  it('fails for a shared row whose entries differ, which no update can correct', () => {
    const markdown = page.replace('| `opened` |', '| `opened`, `sold` |');
    expect(check({ markdown })).toEqual({ failures: failing('sold differs in Fields'), updated: markdown });
  });

  it('reports and updates types, defaults and fields that changed', () => {
    const entry = source.replace('30000', '5').replace('name: string', 'name: string[]').replace('id:', 'sku:');
    const { failures, updated } = check({ entry, mode: 'fast' });
    expect(failures).toEqual(failing('Type of name', 'Default of timeoutMs', 'Default of mode', 'Fields of sold'));
    expect(updated).toContain('| `timeoutMs` | number | `5` | The timeout. | |');
    expect(check({ entry, mode: 'fast', markdown: updated }).failures).toEqual([]);
  });
});
