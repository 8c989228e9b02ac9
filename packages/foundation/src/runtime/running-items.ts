interface Link<Item> {
  readonly item: Item;
  previous: Link<Item> | null;
  next: Link<Item> | null;
}

/**
 * What is in progress, oldest first, for items that come and go with each message. A `Set` would keep them until the next full garbage
 * collection: each table that V8 replaces keeps its entries and points to its successor, and one in the old generation retains them all.
 */
export class RunningItems<Item> implements Iterable<Item> {
  #first: Link<Item> | null = null;
  #last: Link<Item> | null = null;

  get isEmpty(): boolean {
    return this.#first === null;
  }

  get oldest(): Item | null {
    return this.#first?.item ?? null;
  }

  /** Returns the function that removes the item. */
  add(item: Item): () => void {
    const link: Link<Item> = { item, previous: this.#last, next: null };
    if (this.#last === null) this.#first = link;
    else this.#last.next = link;
    this.#last = link;
    return () => {
      const { previous, next } = link;
      if (previous === null && link !== this.#first) return;
      if (previous === null) this.#first = next;
      else previous.next = next;
      if (next === null) this.#last = previous;
      else next.previous = previous;
      link.previous = link.next = null;
    };
  }

  /** No item may be removed during the iteration. */
  *[Symbol.iterator](): Iterator<Item> {
    for (let link = this.#first; link !== null; link = link.next) yield link.item;
  }
}
