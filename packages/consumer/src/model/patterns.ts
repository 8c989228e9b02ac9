/** Whether any of the patterns matches the topic. Unlike `test`, `search` ignores `lastIndex`, which the flags g and y keep between calls. */
export function matchesAny(patterns: readonly RegExp[], topic: string): boolean {
  return patterns.some((pattern) => topic.search(pattern) >= 0);
}
