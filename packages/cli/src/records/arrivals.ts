/** A record's place in its topic. */
interface Place {
  readonly partition: number;
  readonly offset: number;
}

const idOf = ({ partition, offset }: Place): string => `${partition}:${offset}`;

/** Learns from repeated readings of one topic in which order its records have arrived, by their offsets and without any clock. */
export class Arrivals {
  /** By partition, where it ended when it was last read. */
  readonly #ends = new Map<number, number>();
  /** The arrivals of the records that were listed last, which keep their rank so that their outcomes can be followed. */
  #listed = new Map<string, number>();
  #readings = 0;

  /** Returns the number of the reading before which a record has arrived. `end` is where its partition ends now. */
  of(place: Place, end: number): number {
    const lastEnd = this.#ends.get(place.partition) ?? 0;
    // A partition that has become shorter was created anew.
    return place.offset >= lastEnd || end < lastEnd ? this.#readings : (this.#listed.get(idOf(place)) ?? 0);
  }

  /** Completes a reading. `ends` has only the partitions that could be read. */
  advance(ends: ReadonlyMap<number, number>, listed: readonly (Place & { readonly arrival: number })[]): void {
    for (const [partition, end] of ends) this.#ends.set(partition, end);
    this.#listed = new Map(listed.map((each) => [idOf(each), each.arrival]));
    this.#readings++;
  }
}
