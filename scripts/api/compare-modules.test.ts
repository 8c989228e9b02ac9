import { mkdtempDisposableSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { withoutComments } from './changes.ts';
import { findBreaks } from './compare-modules.ts';
import { linesOf, removedNames } from './releases.ts';

/** Declarations in which `«released→current»` marks what changed, and the expected problem. `X` becomes a name of its own in each. */
const breaking: readonly (readonly [string, string])[] = [
  ['«export function X(): void→»', 'X was removed'],
  ['«export interface X { a: 1 }→»', 'X was removed'],
  ['export «class→interface» X {}', 'X was removed'],
  ['export function X(a: string« | number→»): void', 'X(a) no longer accepts number'],
  ['export function X(a«?→»: string): void', 'X requires more arguments'],
  ['export function X(«→a: string»): void', 'X requires more arguments'],
  ['export function X(«a?: string→»): void', 'X(a) was removed'],
  ['export function X(a: «readonly →»string[]): void', 'X(a) no longer accepts a readonly array'],
  ['export function X(a: string): void; «export function X(a: number): void→»', 'X(a) no longer accepts number'],
  ['export function X<T extends «object→{ id: 1 }»>(a: T): T', 'X(a) no longer accepts object'],
  ['export function X<T extends 1 | 2>(o: { a?: T«→ & (2 | { b: 1 })» }): void', 'X(o).a no longer accepts 1'],
  [
    'export function X<T extends 1« | 2→»>(o: { a?: T«→ & (3 extends T ? any : unknown)» }): void',
    'X(o).a no longer accepts 2',
  ],
  ['export function X(o: { a?: 1; «size?: 1→» }): void', 'X(o).size was removed'],
  ['export function X(o: { a«?→»: 1 }): void', 'X(o).a is now required'],
  ['export function X(o: Partial<{ a: "x"« | "y"→» }>): void', 'X(o).a no longer accepts "y"'],
  ['export function X(o: Record<string, 1« | 2→»>): void', 'X(o)[] no longer accepts 2'],
  ['interface XStore { a(): void; «→b(): void» } export function X(s: XStore): void', 'XStore.b is now required'],
  ['export function X(s: { open(): Promise<«void→1»> }): void', 'X(s).open() no longer accepts void'],
  ['export function X(f: (m: { a: 1; «b: 1→» }) => void): void', 'X(f)(m).b was removed'],
  ['export class X { send(a: string« | null→»): void }', 'X.send(a) no longer accepts null'],
  ['export class X { «close(): void→» }', 'X.close was removed'],
  ['export class X { constructor(a: «string→"a"») }', 'X(a) no longer accepts string'],
  ['export function X(): Promise<{ a: 1; «b: 1→» }>', 'X().b was removed'],
  ['export function X(): { a«→?»: 1 }', 'X().a may now be undefined'],
  ['export function X(): «string→unknown»', 'X() may now be unknown'],
  ['export function X(): "a" | "b"«→ | null»', 'X() may now be null'],
  ['export function X(): "a" | "b"« | "c"→»', 'X() is no longer "c"'],
  ['export function X(): { type: "a"; «n: 1→» } | { type: "b" }', 'X().n was removed'],
  ['export function X(): { type: "a" } | { type: "b" }« | { type: "c" }→»', 'X() is no longer { type: "c"; }'],
  ['export const X: «number→string»', 'X may now be string'],
  ['export const X: «unique symbol→symbol»', 'X may now be symbol'],
  ['export type X = "a"« | "b"→»', 'X no longer accepts "b"'],
  ['export interface X { a: 1; «→b: 1» }', 'X.b is now required'],
  ['export interface X«→<T = string | null>» { a: «string→T» }', 'X.a may now be null'],
  [
    'type XOf<T> = { a: 1 } & T; export type XB = XOf<{ «b: 1→» }>; export function X(): XOf<{ c: 1 }>',
    'XB.b was removed',
  ],
  [
    'type XOf<T> = { a: 1 } & T; export type XB = XOf<{ b: 1; «→d: 1» }>; export function X(o: XOf<{ c: 1 }>): void',
    'XB.d is now required',
  ],
  [
    'interface XOld { a: 1 } interface XNew extends XOld { b: 1 } export type XCall = <T>(work: (c: «XOld→XNew») => T) => T; export function X(): XCall',
    'XOld.b is now required',
  ],
  ['export type XGet = () => { a: 1; «→b: 1» }; export function X(): XGet', 'XGet().b is now required'],
];

const compatible: readonly string[] = [
  'export function X<T extends object>(o: { a?: string | (new () => object) } & { a: new () => T }): T«→»',
  'export type XCall = (work: (c: { a: 1; «→b?: 1» }) => void, «→more?: 1») => void; export function X(): XCall',
  'export type XHandler = (c: { a: 1; «→b: 1» }) => void; export function X(handle: XHandler): void',
  'export const X: unique symbol',
  '«→export function X(): void»',
  'export function X(): «never→string»',
  'export interface X«→<T = string>» { a: «string→T» }',
  'export function X(a: string«→ | number», «→b?: 1»): void',
  '«→export function X(a: number): 1;» export function X(a: string): void',
  'export function X(o: { a«→?»: 1; «→b?: 1» }): void',
  'export function X(a: «→string | readonly »string[]): void',
  'export function X(f: (m: { a: 1; «→b: 1» }, «→more: 1») => void): void',
  'export interface XStats { a: 1; next: XStats; «→b: 1» } export function X(): Promise<XStats[]>',
  'export function X(): string« | null→»',
  'export function X(): "a" | "b"«→ | "c"»',
  'export function X(): { type: "a" } | { type: "b"; «→n: 1» }«→ | { type: "c" }»',
  'export function X(): { error: null; n: 1 } | { error: Error; n: null; «→more: 1» }',
  'export class X { #private; static use(x: X): void; «→health(): 1» }',
  'export function X<T extends «{ id: 1 }→{ id?: 1 }»>(a: T, key: keyof T & string): T',
  'export function X<T extends 1 | 2>(o: { a?: T«→ & (3 extends T ? any : unknown)» }): void',
  'export function X<R>(f: ((«→more: 1») => R[]) | ((«→more: 1») => void)): R',
  'type XOf<S> = S extends 1 ? { a: 1 } : { b: 1 }; export function X<S>(s: S, f: (c: XOf<S>«→ & { more: 1 }») => void): void',
  'interface XBase { a: 1 } interface XFull extends XBase { b: 1 } export function X(t: «XFull→XBase»): void',
  'type XOf<T> = { a: 1; «→more: 1» } & T; export type XB = XOf<{ b: 1 }>; export function X(): XOf<{ c: 1 }> | (XB & { d: 1 })',
];

const cases = [...breaking.map(([source]) => source), ...compatible];
let found: string[];

function problemsOf(source: string): string[] {
  const name = `Case${cases.indexOf(source)}_`;
  return found.filter((line) => line.includes(name)).map((line) => line.replace(/^api /, '').replaceAll(name, 'X'));
}

beforeAll(() => {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-api-test-'));
  const all = cases.map((source, index) => source.replaceAll('X', `Case${index}_`)).join('\n');
  const [released = '', current = ''] = ['$1', '$2'].map((side, index) => {
    const file = join(folder, `${index}.d.ts`);
    writeFileSync(file, `${all.replace(/«(.*?)→(.*?)»/g, side)}\nexport {};`);
    return file;
  });
  const values = cases.flatMap((source, index) =>
    /(function|class|const)\S* X\b/.test(source) ? `Case${index}_` : [],
  );
  found = linesOf(findBreaks([{ name: 'api', released, current, values }]));
  return () => rmSync(folder, { recursive: true });
}, 60_000);

test.each(breaking)('%s is a break: %s', (source, problem) => {
  expect(problemsOf(source)).toContain(problem);
});

test.each(compatible)('%s is compatible', (source) => {
  expect(problemsOf(source)).toEqual([]);
});

test('an internal subpath must keep its exports and their options, but may change a class that it does not export', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'sendonce-api-test-'));
  const source = `declare class Hidden { «a: 1→» }
    interface Options { «b?: 1;→» c?: 1 }
    export declare class Shown { «d: 1;→» use(options: Options): Hidden }
    export {};`;
  const [released = '', current = ''] = ['$1', '$2'].map((side, index) => {
    const file = join(folder.path, `${index}.d.ts`);
    writeFileSync(file, source.replace(/«(.*?)→(.*?)»/g, side));
    return file;
  });
  const breaksIf = (isInternal: boolean) =>
    findBreaks([{ name: 'api', released, current, values: ['Shown'], isInternal }]).map(({ at }) => at);
  expect(new Set(breaksIf(true))).toEqual(new Set(['Options.b', 'Shown.d']));
  expect(new Set(breaksIf(false))).toEqual(new Set(['Hidden.a', 'Options.b', 'Shown.d']));
});

test('removed run-time exports, entry points and commands are breaks', () => {
  const released = { core: ['a', 'b'], 'core.testing': [], bin: ['sendonce'] };
  const breaks = removedNames(released, { core: ['a', 'c'], bin: [] });
  expect(breaks.map(({ at }) => at)).toEqual(['core b', 'core.testing', 'bin sendonce']);
});

test('removing comments keeps a declaration that shares a line with its docstring', () => {
  expect(withoutComments('/** A. */ type A = 1;\n\n/**\n * B.\n */\ntype B = 2;\n')).toBe('type A = 1;\ntype B = 2;\n');
});
