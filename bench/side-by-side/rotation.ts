/**
 * Clients that share a broker take turns in a rotating order, so that none is always first. Their first turns do not count, because the JVM
 * and V8 are still compiling then: the first client to use the broker's TLS looks several times slower than it is.
 */

/** A client that is ready for its turns. */
export interface Contestant<Figures> {
  readonly name: string;
  takeTurn(): Promise<Figures>;
  /** Ends a client that has failed, so that it does not disturb the others. */
  stop(): void;
}

export interface TurnCounts {
  readonly discarded: number;
  readonly measured: number;
}

/** A client that hangs must not cost the whole run. */
const overrunMsMax = 60_000;

export async function within<T>(limitMs: number, work: Promise<T>): Promise<T> {
  const { promise, reject } = Promise.withResolvers<never>();
  using _timer = setTimeout(() => reject(new Error(`Its turn did not end within ${limitMs} ms.`)), limitMs);
  return await Promise.race([work, promise]);
}

/** Returns each client's measured turns, or the error of a client that failed in any turn. The other clients continue after a failure. */
export async function rotate<Figures>(
  contestants: readonly Contestant<Figures>[],
  { discarded, measured }: TurnCounts,
  turnMs: number,
): Promise<Map<string, Figures[] | Error>> {
  const results = new Map<string, Figures[] | Error>(contestants.map(({ name }) => [name, []]));
  for (let turn = 0; turn < discarded + measured; turn++) {
    for (const index of contestants.keys()) {
      const contestant = contestants[(index + turn) % contestants.length]!;
      const turns = results.get(contestant.name)!;
      if (turns instanceof Error) continue;
      try {
        const figures = await within(turnMs + overrunMsMax, contestant.takeTurn());
        if (turn >= discarded) turns.push(figures);
      } catch (error) {
        contestant.stop();
        results.set(contestant.name, error as Error);
      }
    }
  }
  return results;
}

/** Summarises each client's turns. A failure is printed, becomes `null`, and makes the process exit with 1. */
export function summariesOf<Figures, Summary>(
  results: ReadonlyMap<string, Figures[] | Error>,
  summaryOf: (turns: Figures[]) => Summary,
): Map<string, Summary | null> {
  return new Map(
    Array.from(results, ([name, turns]): [string, Summary | null] => {
      if (!(turns instanceof Error)) return [name, summaryOf(turns)];
      console.error(`${name} failed. ${turns.message}`);
      process.exitCode = 1;
      return [name, null];
    }),
  );
}
