/** Keeps a map or set within `maxSize` after one key has been added, by removing the key that was added first. */
export function dropOldest(keyed: Map<string, unknown> | Set<string>, maxSize: number): void {
  if (keyed.size > maxSize) keyed.delete(keyed.keys().next().value!);
}
