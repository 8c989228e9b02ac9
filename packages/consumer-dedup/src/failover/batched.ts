/**
 * Returns a function that collects items and passes those that arrive together to one call of `run`. Calls of `run` never overlap, so an
 * older batch cannot overwrite what a newer one has written.
 */
export function batched<Item>(run: (items: readonly Item[]) => Promise<void>): (item: Item) => Promise<void> {
  let next: { readonly items: Set<Item>; readonly done: Promise<void> } | null = null;
  let lastEnded: Promise<unknown> = Promise.resolve();
  return (item) => {
    if (next === null) {
      const items = new Set<Item>();
      const done = lastEnded.then(() => {
        next = null;
        return run([...items]);
      });
      next = { items, done };
      lastEnded = done.catch(() => {});
    }
    next.items.add(item);
    return next.done;
  };
}
