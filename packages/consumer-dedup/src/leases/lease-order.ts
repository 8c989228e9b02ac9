/**
 * Splits messages into the batches that the handler is called with, keeping their order. A message that was tried before may already have
 * had its effect. It gets a handler call of its own, so that another message's failure cannot make it run yet again.
 */
export function splitIntoHandlerCalls<T>(items: readonly T[], wasTried: (item: T) => boolean): T[][] {
  if (items.length === 1) return [[items[0]!]];
  const calls: T[][] = [];
  let together: T[] | null = null;
  for (const item of items) {
    if (wasTried(item)) {
      calls.push([item]);
      together = null;
    } else if (together === null) {
      together = [item];
      calls.push(together);
    } else together.push(item);
  }
  return calls;
}
