/** A growing list of numbers. It lies outside the JavaScript heap, which V8 lets grow to several times its live contents. */
export class NumberList {
  #all: Float64Array;
  #length = 0;

  /** A list that outgrows its `capacity` is copied. */
  constructor(capacity = 0) {
    this.#all = new Float64Array(Math.max(16, capacity));
  }

  get length(): number {
    return this.#length;
  }

  /** The numbers, without a copy. The view is valid until the next `push`. */
  get view(): Float64Array {
    return this.#all.subarray(0, this.#length);
  }

  at(index: number): number {
    return this.#all[index]!;
  }

  set(index: number, value: number): void {
    this.#all[index] = value;
  }

  push(value: number): void {
    if (this.#length === this.#all.length) {
      const larger = new Float64Array(this.#length * 2);
      larger.set(this.#all);
      this.#all = larger;
    }
    this.#all[this.#length++] = value;
  }
}

/** Returns the first index of a number in an ascending array, or `null`. */
export function indexInSorted(sorted: Float64Array, wanted: number): number | null {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < wanted) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === wanted ? low : null;
}
