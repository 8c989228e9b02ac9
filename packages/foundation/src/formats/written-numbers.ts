/**
 * Parses `text`, which must be valid JSON, and puts the result of `revive` in the place of each number. `revive` gets the number as it is
 * written, before any rounding.
 *
 * Idempotency keys must not depend on whether the runtime gives a reviver a number's source text. So each number is
 * first replaced by its index in a list of their texts.
 */
export function parseWithWrittenNumbers(text: string, revive: (written: string) => unknown): unknown {
  const numbers: string[] = [];
  let isInString = false;
  // A pattern for a whole string would exhaust the stack on a long one, so this one matches its quotes and escapes.
  const indexed = text.replace(/\\.|"|-?\d[\d.eE+-]*/g, (token) => {
    if (token === '"') isInString = !isInString;
    return isInString || token === '"' ? token : String(numbers.push(token) - 1);
  });
  return JSON.parse(indexed, (_, value: unknown) => (typeof value === 'number' ? revive(numbers[value]!) : value));
}
