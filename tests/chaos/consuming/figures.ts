/** A message that was stored, as its sender saw it acknowledged. */
export interface StoredMessage {
  readonly partition: number;
  readonly value: string;
  readonly storedAtMs: number;
}

/** A message that a member of the group got. */
export interface HandledMessage {
  readonly value: string;
  readonly atMs: number;
}

/** How a group of consumers got through one chaos run. */
export interface ConsumingFigures {
  readonly stored: number;
  /** Messages that nobody got. */
  readonly neverHandled: number;
  /** Messages that came more than once, and how often beyond the first time. */
  readonly repeated: number;
  readonly repeats: number;
  /** The longest time in which a partition had messages waiting, and none of them was handled. */
  readonly longestSilenceMs: number;
}

/** Compares what was handled with what was stored. `endMs` is when we stopped waiting. */
export function consumingFigures(
  stored: readonly StoredMessage[],
  handled: readonly HandledMessage[],
  endMs: number,
): ConsumingFigures {
  const times = Map.groupBy(handled, ({ value }) => value);
  const firstMs = (value: string): number => times.get(value)?.[0]?.atMs ?? endMs;
  const repeats = stored.map(({ value }) => Math.max(0, (times.get(value)?.length ?? 0) - 1));
  let longestSilenceMs = 0;
  for (const messages of Map.groupBy(stored, ({ partition }) => partition).values()) {
    let lastMs = 0;
    for (const { value, storedAtMs } of messages.toSorted((one, other) => firstMs(one.value) - firstMs(other.value))) {
      const atMs = firstMs(value);
      longestSilenceMs = Math.max(longestSilenceMs, atMs - Math.max(lastMs, storedAtMs));
      lastMs = atMs;
    }
  }
  return {
    stored: stored.length,
    neverHandled: stored.filter(({ value }) => !times.has(value)).length,
    repeated: repeats.filter((count) => count > 0).length,
    repeats: repeats.reduce((sum, count) => sum + count, 0),
    longestSilenceMs: Math.round(longestSilenceMs),
  };
}
