/** What every client is given: `BOOTSTRAP TOPIC PARTITIONS VALUE_BYTES SECONDS SIZE,SIZE`. */
export interface PriceSetup {
  readonly bootstrap: readonly string[];
  readonly topic: string;
  readonly partitions: number;
  readonly valueBytes: number;
  readonly seconds: number;
  readonly sizes: readonly number[];
}

export const argumentsOf = (setup: PriceSetup): string[] => [
  setup.bootstrap.join(),
  setup.topic,
  `${setup.partitions}`,
  `${setup.valueBytes}`,
  `${setup.seconds}`,
  setup.sizes.join(),
];

/** `plain`: the same records without a transaction, all of them waited for. */
export type Way = 'transaction' | 'plain';

export interface Price {
  readonly way: Way;
  readonly size: number;
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly recordsPerSecond: number;
}

/** Each round begins with another one, so that nobody always meets what the one before has left behind. */
export function inTurn<T>(each: readonly T[], round: number): T[] {
  const first = round % each.length;
  return [...each.slice(first), ...each.slice(0, first)];
}

/** Clients print a line for each way and size, with how long each turn took: `WAY SIZE µs µs …`. */
export function readPrices(output: string): Price[] {
  return output
    .trim()
    .split('\n')
    .map((line) => {
      const [way, size, ...figures] = line.split(' ');
      const took = figures.map(Number).sort((one, other) => one - other);
      const at = (share: number): number => took[Math.floor(took.length * share)]! / 1_000;
      const seconds = took.reduce((sum, each) => sum + each, 0) / 1_000_000;
      return {
        way: way as Way,
        size: Number(size),
        medianMs: at(0.5),
        p99Ms: at(0.99),
        recordsPerSecond: (Number(size) * took.length) / seconds,
      };
    });
}
