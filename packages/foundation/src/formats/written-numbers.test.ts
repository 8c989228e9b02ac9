import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseWithWrittenNumbers } from './written-numbers.ts';

const ours = (text: string) => JSON.stringify(parseWithWrittenNumbers(text, (written) => ({ written })));
const nodes = (text: string) =>
  JSON.stringify(
    JSON.parse(text, (_, value, context?: { source: string }) =>
      typeof value === 'number' ? { written: context!.source } : value,
    ),
  );

it('gives each number the source text that a newer JSON.parse gives it', async () => {
  const number = fc.stringMatching(/^-?(0|[1-9]\d{0,24})(\.\d{1,20})?([eE][+-]?\d{1,3})?$/);
  const string = fc
    .array(fc.constantFrom('\\"', '\\\\', '\\u0022', '1', '-2e', ',', ':', '\u2028', '__proto__'), { maxLength: 3 })
    .map((parts) => `"${parts.join('')}"`);
  const { json } = fc.letrec<{ json: string }>((tie) => ({
    json: fc.oneof(
      { maxDepth: 3 },
      number,
      string,
      fc.constantFrom('true', 'false', 'null'),
      fc.array(tie('json')).map((items) => `[${items.join(' ,\r\n')}]`),
      // The names differ, because V8 can lose the source text in an object that repeats a name.
      fc.array(tie('json')).map((values) => `{${values.map((value, index) => `"${9 - index}":${value}`)}}`),
    ),
  }));
  await fc.assert(
    fc.property(json, (text) => void expect(ours(text)).toBe(nodes(text))),
    { numRuns: 500 },
  );
});

it('takes the last of two members with one name', () => {
  expect(parseWithWrittenNumbers('{"id":1,"id":9007199254740993}', String)).toEqual({ id: '9007199254740993' });
});
