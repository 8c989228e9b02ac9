const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null;

/** Returns the path of the first field or list item that `given` has and `sent` lacks, or `null` if there is none. */
export function droppedFieldOf(given: unknown, sent: unknown): string[] | null {
  if (!isObject(given) || !isObject(sent)) return null;
  for (const name of Object.keys(given)) {
    const below = Object.hasOwn(sent, name) ? droppedFieldOf(given[name], sent[name]) : [];
    if (below !== null) return [name, ...below];
  }
  return null;
}
