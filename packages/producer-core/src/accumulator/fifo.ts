/** First in, first out, at constant cost: `Array.prototype.shift` moves everything when many callers wait. */
export class Fifo<T> {
  #items: (T | null)[] = [];
  #head = 0;

  get length(): number {
    return this.#items.length - this.#head;
  }

  push(item: T): void {
    this.#items.push(item);
  }

  peek(): T | null {
    return this.#items[this.#head] ?? null;
  }

  shift(): T | null {
    const item = this.peek();
    if (item === null) return null;
    // The slot stays until the array is compacted. Clearing it lets a large item be garbage-collected before then.
    this.#items[this.#head] = null;
    this.#head++;
    if (this.#head > 1_024 && this.#head * 2 > this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }
}
