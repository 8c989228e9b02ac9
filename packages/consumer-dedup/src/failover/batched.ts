/** Runs the items that are requested together as one batch. Batches run one at a time, so that an old one cannot undo a newer one. */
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
