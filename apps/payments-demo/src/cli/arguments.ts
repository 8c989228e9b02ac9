import { parseArgs } from 'node:util';

export interface DemoArguments {
  readonly help: boolean;
  /** Every chapter, and not the first few. */
  readonly all: boolean;
  /** Waits for no reader. */
  readonly fast: boolean;
  /** One JSON object a line instead of text. */
  readonly json: boolean;
  /** The number of the only chapter to show, from 1. */
  readonly chapter?: number;
  readonly seed: number;
  /** A real broker's address, or `start` to have one started; the memory broker when absent. */
  readonly kafka?: string;
}

/** The arguments make no sense; the message says which and what to write. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

const defaultSeed = 2026;

function wholeNumber(option: string, text: string, min: number, max: number): number {
  const number = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!(number >= min && number <= max)) {
    throw new UsageError(`--${option} takes a whole number from ${min} to ${max}, not "${text}".`);
  }
  return number;
}

function kafkaAddress(text: string): string {
  if (text === 'start') return text;
  const port = Number(text.match(/^(?:[^\s,:/]+|\[[0-9a-fA-F:.]+\]):(\d{1,5})$/)?.[1]);
  if (!(port >= 1 && port <= 65_535)) {
    throw new UsageError(`--kafka takes HOST:PORT of a broker, or "start" to have one started, not "${text}".`);
  }
  return text;
}

/**
 * Reads the demo's arguments.
 * @throws {UsageError}
 */
export function readArguments(args: readonly string[], chapterCount: number): DemoArguments {
  let values: {
    help?: boolean;
    all?: boolean;
    fast?: boolean;
    json?: boolean;
    chapter?: string;
    seed?: string;
    kafka?: string;
  };
  try {
    ({ values } = parseArgs({
      args: [...args],
      options: {
        help: { type: 'boolean', short: 'h' },
        all: { type: 'boolean' },
        fast: { type: 'boolean' },
        json: { type: 'boolean' },
        chapter: { type: 'string' },
        seed: { type: 'string' },
        kafka: { type: 'string' },
      },
    }));
  } catch (error) {
    const { message } = error as Error;
    // Node's own words for it say neither what is wrong nor what to write.
    const [, option] = /^Option '(?:-\w, )?(--\w+) <value>' argument missing/.exec(message) ?? [];
    throw new UsageError(option === undefined ? message : `${option} needs a value after it: see below.`);
  }
  const chosen = (['all', 'chapter', 'kafka'] as const).filter((name) => values[name] !== undefined);
  if (chosen.length > 1) {
    throw new UsageError(`--${chosen[0]} and --${chosen[1]} each say what to show: give one of them.`);
  }
  return {
    help: values.help ?? false,
    // The seed only affects the chaos run, which the short walkthrough does not include.
    all: values.all ?? (values.seed !== undefined && chosen.length === 0),
    fast: values.fast ?? false,
    json: values.json ?? false,
    seed: values.seed === undefined ? defaultSeed : wholeNumber('seed', values.seed, 0, Number.MAX_SAFE_INTEGER),
    ...(values.chapter === undefined ? {} : { chapter: wholeNumber('chapter', values.chapter, 1, chapterCount) }),
    ...(values.kafka === undefined ? {} : { kafka: kafkaAddress(values.kafka) }),
  };
}

export function helpText(chapterTitles: readonly string[], storyLength: number): string {
  const line = (title: string, index: number) => `                     ${String(index + 1).padStart(2)}  ${title}`;
  return `Usage: npm run demo -- [options]

Shows chapters 1 to ${storyLength}. Press Enter to continue, Ctrl-C to stop. It needs nothing but this repository.

  --all              every chapter
  --chapter N        one chapter:
${chapterTitles.map(line).join('\n')}
  --fast             waits for nobody
  --json             one JSON object a line, without waiting
  --seed N           another chaos run (alone it implies --all); the same seed repeats it (default ${defaultSeed})
  --kafka HOST:PORT  the chaos run on a real broker, through a proxy that loses responses
  --kafka start      the same, on a broker that the demo starts and stops (needs Java 25 and Maven)
  --help             this

Ends with status 0 when every check held, 1 when one did not, 2 when the arguments make no sense.
`;
}
