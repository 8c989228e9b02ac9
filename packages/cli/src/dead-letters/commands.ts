import type { ConsumerMessage, ReturnedCounts } from '@sendonce/consumer';
import type { Audience, ReplayRoute, Resolutions } from '@sendonce/consumer/operations';
import {
  countsWith,
  DeadLetterTopic,
  isForbidden,
  isSelected,
  narrowedByState,
  noCounts,
  Review,
  resolveDeadLetters,
  retryReporter,
  Selector,
} from '@sendonce/consumer/operations';
import { defaultRequestTimeoutMs, messageOf, platformRuntime } from '@sendonce/foundation';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { createProducer } from '@sendonce/producer-core';
import type { CallLookup } from '../command-line/surroundings.ts';
import { Copies } from '../records/copies.ts';
import { messageTypeOf, type TypePlaces } from '../records/event-type.ts';
import type { Arguments } from './arguments.ts';
import { audienceOf } from './audience.ts';
import { jsonLines, type Listed, type StateOf, table } from './format.ts';

/** The connections, output and signals that `list` and `resolve` use. */
export interface CommandContext {
  createTransport(): ProtocolTransport;
  /** Opens the command's first connection to Kafka. */
  connect(transport: ProtocolTransport): Promise<void>;
  /** Writes results to stdout, and resolves once its reader has room for more. Resolves to false if the reader has closed the pipe. */
  print(lines: readonly string[]): Promise<boolean>;
  /** Writes a line for the operator to stderr, where it does not mix with the results. */
  report(line: string): void;
  callsOf(letters: readonly ConsumerMessage[]): ReturnType<CallLookup>;
  readonly typePlaces: TypePlaces | undefined;
  /** Restarts the `--timeout` timer. */
  onProgress(): void;
  /** Makes the command exit with the code for "incomplete", because its result may lack messages. */
  onIncomplete(): void;
  readonly signal: AbortSignal;
}

/** The producer's size limit is set high, so that the destination topic's own limit decides which records fit. */
const maxRequestSize = 104_857_600;
/** One send may need metadata, two new connections and several requests. With slow brokers, that exceeds the producer's default limits. */
const producerWaitMs = 10 * defaultRequestTimeoutMs;
const reportEveryMs = 1_000;

/**
 * Prints the selected messages. A dry run of `replay` or `discard` prints those that it would resolve, and returns the counts it would
 * have.
 */
export async function list(args: Arguments, context: CommandContext): Promise<ReturnedCounts> {
  const { action, isAll } = args;
  const { signal, report, onProgress: onFetched } = context;
  const transport = context.createTransport();
  const access = { transport, runtime: platformRuntime, onRetry: retryReporter(report), onFetched, signal };
  const topic = new DeadLetterTopic(access, args.topic, args.groupId);
  const copies = new Copies();
  let counts = noCounts;
  try {
    await context.connect(transport);
    const resolutions = await topic.resolutions({ isStable: !isAll }).catch((error: unknown) => {
      if (!isAll || !isForbidden(error, 'group')) throw error;
      report(messageOf(error));
      return null;
    });
    const stateOf = await prepareStates(topic, resolutions, args, context);
    const format = args.isJson ? jsonLines : table();
    const selector = new Selector(access, narrowedByState(args, resolutions));
    const onRoute = audienceReporter(context);
    const review = resolutions && new Review({ ...args, ...access, onRoute, onLongCheck: report }, topic, resolutions);
    await review?.reopenUnread();
    const pages = isAll ? topic.letters.pages(await topic.letters.ranges()) : topic.open(resolutions!);
    for await (const page of pages) {
      const choices = await selector.choose(page);
      review?.add(choices);
      counts = countsWith(counts, choices);
      const shown = choices.filter(isSelected).map(({ letter }) => letter);
      if (shown.length === 0) continue;
      const calls = await context.callsOf(shown);
      const entries = shown.map((letter, index): Listed => {
        const state = stateOf?.(letter);
        return {
          letter,
          state,
          calls: calls[index] ?? [],
          // The JSON has the whole value.
          type: messageTypeOf(letter, context.typePlaces, args.isJson),
          copyOf: copies.add(letter, state),
        };
      });
      if (!(await context.print(format(entries)))) return counts;
    }
    await review?.settle(riskReporter(context));
  } finally {
    await transport.close();
  }
  if (copies.count > 0) report(copiesText(counts.returned, copies.count));
  const listed = `Listed ${counts.returned} of ${counts.returned + counts.left} messages.`;
  report(action === 'list' ? listed : summaryOf(`Would ${action}`, counts));
  return counts;
}

/** Replays or discards the selected messages. */
export async function resolve(args: Arguments, context: CommandContext): Promise<ReturnedCounts> {
  const { action, groupId, isJson, compression } = args;
  const done = action === 'discard' ? 'Discarded' : 'Replayed';
  const soFar = `So far: ${done.toLowerCase()}`;
  const logger = { info: () => {}, warn: (line: string) => context.report(line) };
  const { signal } = context;
  const transport = context.createTransport();
  // The transport is connected here because `createProducer` takes no signal, and so could not be interrupted while it connects.
  await context.connect(transport).catch(async (error: unknown) => {
    await transport.close();
    throw error;
  });
  await using producer = await createProducer({
    transport,
    transactionalId: groupId,
    compression,
    maxRequestSize,
    bufferMemory: 2 * maxRequestSize,
    maxBlockMs: producerWaitMs,
    deliveryTimeoutMs: producerWaitMs,
    // The producer's warning that it was fenced is dropped, since the replay or discard reports that itself. The warning also advises
    // another transactional ID, but here that ID is the name of the group that tracks the progress, which must stay the same.
    logger: { ...logger, warn: (line: string) => void (line.includes('has fenced') || context.report(line)) },
  });
  let reportedAtMs = Number.NEGATIVE_INFINITY;
  let unreported: ReturnedCounts | null = null;
  const onProgress = (counts: ReturnedCounts): void => {
    context.onProgress();
    const isDue = performance.now() - reportedAtMs >= reportEveryMs;
    unreported = isDue ? null : counts;
    if (!isDue) return;
    reportedAtMs = performance.now();
    context.report(summaryOf(soFar, counts));
  };
  try {
    const access = {
      transport: context.createTransport(),
      runtime: platformRuntime,
      onFetched: context.onProgress,
      signal,
    };
    const onRoute = audienceReporter(context);
    const onSelected = action === 'discard' ? callReporter(context) : undefined;
    const reports = {
      onRoute,
      onSelected,
      onProgress,
      onRisk: riskReporter(context),
      onLongCheck: context.report,
      onUncertain: context.onIncomplete,
    };
    const counts = await resolveDeadLetters({ ...args, ...access, ...reports, producer, logger });
    const { returned: discarded, ...others } = counts;
    await context.print([
      isJson ? JSON.stringify(action === 'discard' ? { discarded, ...others } : counts) : summaryOf(done, counts),
    ]);
    return counts;
  } catch (error) {
    if (unreported !== null) context.report(summaryOf(soFar, unreported));
    throw error;
  }
}

/**
 * Reports what is uncertain about the dead letters' states, and opens those of unknown state if they are to be shown. Returns the source of
 * the state column, or `undefined` if the list has none.
 */
async function prepareStates(
  topic: DeadLetterTopic,
  resolutions: Resolutions | null,
  { action, isAll, takesUnknown }: Arguments,
  { report, onIncomplete }: CommandContext,
): Promise<StateOf | undefined> {
  if (resolutions === null || topic.gap !== null) {
    if (topic.gap !== null) report(topic.gap);
    onIncomplete();
    return isAll ? () => 'unknown' : undefined;
  }
  const notice = takesUnknown ? null : await topic.mirrorNotice(resolutions);
  if (notice !== null) {
    report(notice);
    onIncomplete();
  }
  const showsUnknown = takesUnknown || (action === 'list' && notice !== null);
  if (showsUnknown) resolutions.openUnknown();
  return isAll || showsUnknown ? stateIn(resolutions) : undefined;
}

function stateIn(resolutions: Resolutions): StateOf {
  return (letter) => {
    if (resolutions.isUnknown(letter)) return 'unknown';
    const action = resolutions.of(letter)?.action ?? 'open';
    return action === 'unknown' ? 'resolved' : action;
  };
}

function audienceReporter({ report }: CommandContext): (route: ReplayRoute, audience: Audience) => void {
  return (route, audience) => report(audienceOf(route, audience));
}

/** Returns a function that reports an accepted risk. The page recognises a risk by the prefix "Warning: ", and its name at the end. */
function riskReporter({ report }: CommandContext): (risk: string) => void {
  return (risk) => report(`Warning: ${risk}`);
}

function callReporter({ callsOf, report }: CommandContext): (letters: readonly ConsumerMessage[]) => Promise<void> {
  // A lookup restarts the command's timeout, so the retries of a failing transaction must not repeat it.
  const reported = new Set<string>();
  const idOf = ({ partition, offset, timestamp }: ConsumerMessage): string => `${partition}:${offset}:${timestamp}`;
  return async (selected) => {
    const letters = selected.filter((letter) => !reported.has(idOf(letter)));
    if (letters.length === 0) return;
    for (const letter of letters) reported.add(idOf(letter));
    const calls = await callsOf(letters);
    for (const [index, { partition, offset }] of letters.entries())
      for (const { line } of calls[index] ?? []) report(`Discarding ${partition}:${offset} does not undo its ${line}.`);
  };
}

function copiesText(letters: number, copies: number): string {
  const events = letters - copies;
  return `These ${letters} dead letters are ${events} ${events === 1 ? 'event' : 'events'} and ${copies} ${copies === 1 ? 'copy' : 'copies'}.`;
}

function summaryOf(verb: string, { returned, left, withoutOrigin }: ReturnedCounts): string {
  const stuck = withoutOrigin === 0 ? '' : `, and ${withoutOrigin} name no original topic that exists`;
  return `${verb} ${returned} of ${returned + left + withoutOrigin} messages; ${left} do not match the filters${stuck}.`;
}
