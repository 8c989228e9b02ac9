import { type DemoArguments, helpText, readArguments, UsageError } from './cli/arguments.ts';
import { JsonPrinter } from './narration/json-printer.ts';
import { Narration } from './narration/narration.ts';
import { nobody, TerminalReader } from './narration/reader.ts';
import type { Printer, WalkthroughSummary } from './narration/script.ts';
import { TextPrinter, type TextStream } from './narration/text-printer.ts';
import { chaos } from './scenes/chaos.ts';
import { chapters, storyLength } from './scenes/index.ts';
import type { Chapter } from './scenes/stage.ts';
import { CheckTally, runWalkthrough } from './walkthrough.ts';

/** What a process gives the demo. */
export interface DemoSurroundings {
  readonly args: readonly string[];
  readonly stdin: NodeJS.ReadableStream & { readonly isTTY?: boolean };
  readonly stdout: TextStream & { readonly isTTY?: boolean };
  readonly stderr: NodeJS.WritableStream;
  /** For what has something to put away: the signal is aborted when the user presses Ctrl-C. */
  readonly catchInterrupts: () => AbortSignal;
}

/** Exit statuses of the demo; 130 is what shells show for Ctrl-C. */
const status = { held: 0, failed: 1, usage: 2, interrupted: 130 } as const;
const kafkaPayments = 3_000;
const whatElse = `
More chapters:  npm run demo -- --all
In a browser:   npm run demo:web
In a tracer:    npm run demo:traces
`;

/** Runs the demo and returns its exit status. */
export async function runDemo(surroundings: DemoSurroundings): Promise<number> {
  const { args, stdout, stderr } = surroundings;
  const help = helpText(
    chapters.map(({ title }) => title),
    storyLength,
  );
  let demo: DemoArguments;
  try {
    demo = readArguments(args, chapters.length);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    stderr.write(`${error.message}\n\n${help}`);
    return status.usage;
  }
  if (demo.help) {
    stdout.write(help);
    return status.held;
  }
  const printer = demo.json ? new JsonPrinter(stdout) : new TextPrinter(stdout);
  if (demo.kafka === undefined) return statusOf(await playChapters(demo, printer, surroundings));
  const signal = surroundings.catchInterrupts();
  try {
    return statusOf(await playOnKafka(demo.kafka, demo.seed, printer, signal));
  } catch (error) {
    if (signal.aborted) {
      stderr.write('\nStopped.\n');
      return status.interrupted;
    }
    const advice =
      (error as { code?: unknown }).code === 'NO_BROKER_REACHABLE' ? ' --kafka start starts a broker.' : '';
    stderr.write(`\nThe demo could not continue: ${(error as Error).message}${advice}\n`);
    return status.failed;
  }
}

const statusOf = ({ failedChecks }: WalkthroughSummary): number =>
  failedChecks.length === 0 ? status.held : status.failed;

export function chosenChapters({ all, chapter }: Pick<DemoArguments, 'all' | 'chapter'>): readonly Chapter[] {
  if (chapter !== undefined) return chapters.filter(({ number }) => number === chapter);
  return all ? chapters : chapters.slice(0, storyLength);
}

async function playChapters(
  demo: DemoArguments,
  printer: Printer,
  { stdin, stdout }: DemoSurroundings,
): Promise<WalkthroughSummary> {
  const { seed, fast, json } = demo;
  const somebodyReads = stdin.isTTY === true && stdout.isTTY === true && !fast && !json;
  const reader = somebodyReads ? new TerminalReader(stdin, stdout) : null;
  const chosen = chosenChapters(demo);
  try {
    const summary = await runWalkthrough({ chapters: chosen, seed, printer, reader: reader ?? nobody });
    if (chosen.length === storyLength && !json) stdout.write(whatElse);
    return summary;
  } finally {
    reader?.close();
  }
}

async function playOnKafka(
  kafka: string,
  seed: number,
  printer: Printer,
  signal: AbortSignal,
): Promise<WalkthroughSummary> {
  // Loaded only here: the walkthrough itself needs no Kafka client.
  const { playKafkaChaos } = await import('./kafka/kafka-chaos.ts');
  const tally = new CheckTally();
  printer.chapterStarts({
    ...chapters.find(({ title }) => title === chaos.title)!,
    title: 'Chaos run on a real broker',
  });
  const narration = new Narration((item) => {
    printer.item(item);
    tally.note(item);
  });
  await playKafkaChaos(narration, { kafka, seed, payments: kafkaPayments, signal });
  printer.end(tally.summary);
  return tally.summary;
}
