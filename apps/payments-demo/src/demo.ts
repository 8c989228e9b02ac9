import { type DemoArguments, helpText, readArguments, UsageError } from './cli/arguments.ts';
import { JsonPrinter } from './narration/json-printer.ts';
import { Narration } from './narration/narration.ts';
import { nobody, TerminalReader } from './narration/reader.ts';
import type { Printer, WalkthroughSummary } from './narration/script.ts';
import { TextPrinter, type TextStream } from './narration/text-printer.ts';
import { chaos } from './scenes/chaos.ts';
import { scenes, storyLength } from './scenes/index.ts';
import type { Scene } from './scenes/stage.ts';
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
More scenes:   npm run demo -- --all
In a browser:  npm run demo:web
`;

/** Runs the demo and returns its exit status. */
export async function runDemo(surroundings: DemoSurroundings): Promise<number> {
  const { args, stdout, stderr } = surroundings;
  const help = helpText(
    scenes.map(({ title }) => title),
    storyLength,
  );
  let demo: DemoArguments;
  try {
    demo = readArguments(args, scenes.length);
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
  if (demo.kafka === undefined) return statusOf(await playScenes(demo, printer, surroundings));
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

/** By their numbers: the whole path and then the producer's story, unless others are asked for. */
export function chosenScenes({ all, scene }: Pick<DemoArguments, 'all' | 'scene'>): ReadonlyMap<number, Scene> {
  const numbered = scenes.map((each, index) => [index + 1, each] as const);
  if (scene !== undefined) return new Map(numbered.slice(scene - 1, scene));
  return new Map([numbered.at(-1)!, ...numbered.slice(0, all ? -1 : storyLength)]);
}

async function playScenes(
  demo: DemoArguments,
  printer: Printer,
  { stdin, stdout }: DemoSurroundings,
): Promise<WalkthroughSummary> {
  const { all, scene, seed, fast, json } = demo;
  const somebodyReads = stdin.isTTY === true && stdout.isTTY === true && !fast && !json;
  const reader = somebodyReads ? new TerminalReader(stdin, stdout) : null;
  try {
    const summary = await runWalkthrough({
      scenes: chosenScenes(demo),
      seed,
      printer,
      reader: reader ?? nobody,
    });
    if (!all && scene === undefined && !json) stdout.write(whatElse);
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
  printer.sceneStarts(scenes.indexOf(chaos) + 1, 'Chaos run on a real broker');
  const narration = new Narration((item) => {
    printer.item(item);
    tally.note(item);
  });
  await playKafkaChaos(narration, { kafka, seed, payments: kafkaPayments, signal });
  printer.end(tally.summary);
  return tally.summary;
}
