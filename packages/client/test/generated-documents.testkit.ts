/** Generates JSON as text, since `JSON.stringify` writes no long numbers, repeated names or needless escapes. */
import type { Random } from './generated-schemas.testkit.ts';

const edgeNumbers =
  '7 7.0 70e-1 -7 -0 1e15 1000000000000001 9007199254740991 9007199254740992 9007199254740993 0.30000000000000004 0.10000000000000001'.split(
    ' ',
  );
const names = ['a', 'b', 'b', 'ts_ns', '0', 'a.b', '__proto__', 'toJSON', '\\u0061'];
const letters = ['\\"', '\\\\', ' ', ':', ',', '[', '-', 'e', '\\u0022', '\\n', 'é😀', '.'];

/** Returns a document with many kinds of numbers, also inside strings. Most are objects with the fields `a` and `b`. */
export function documentOf(random: Random): string {
  const some = (length: number, make: () => unknown): unknown[] => Array.from({ length }, make);
  const digits = (...lengths: number[]): string =>
    some(random.pick(lengths), () => (random.oneIn(4) ? 0 : random.below(10))).join('');
  const number = (): string => {
    if (random.oneIn(3)) return random.pick(edgeNumbers);
    const whole = random.oneIn(6) ? '0' : `${1 + random.below(9)}${digits(0, 2, 14, 15, 16, 18, 18, 30)}`;
    const fraction = random.oneIn(4) ? `.${digits(1, 13, 14, 15, 17, 22)}` : '';
    const exponent = random.oneIn(5) ? random.pick(['e', 'E+', 'e-']) + random.pick([0, 5, 15, 308, 999]) : '';
    return random.pick(['', '', '-']) + whole + fraction + exponent;
  };
  const text = (): string =>
    `"${some(random.below(5), () => (random.oneIn(3) ? number() : random.pick(letters))).join('')}"`;
  const members = (depth: number) => some(random.below(4), () => `"${random.pick(names)}":${value(depth)}`);
  const value = (depth: number): string => {
    const nested = [() => `[${some(random.below(4), () => value(depth - 1))}]`, () => `{${members(depth - 1)}}`];
    return (
      random.pick(['', '', ' ', '\n\t']) +
      random.pick([number, number, number, number, text, () => 'null', ...(depth > 0 ? nested : [])])()
    );
  };
  return random.oneIn(8) ? value(2) : `{${[...members(2), `"a":${value(1)}`, `"b":${number()}`]}}`;
}
