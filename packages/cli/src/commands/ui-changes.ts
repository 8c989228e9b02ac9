import { Writable } from 'node:stream';
import { replayRisks } from '@sendonce/consumer/operations';
import { ConfigError } from '@sendonce/foundation';
import { runDeadLetters } from '../dead-letters/run.ts';
import { callLine } from '../model/key-text.ts';
import { exitCodes } from '../model/session.ts';
import type { RecordedCall } from '../model/sightings.ts';
import { counted } from '../model/text.ts';
import { callLookupOf } from '../reports/dead-letter-calls.ts';
import { changePause, type PauseChange } from '../reports/pause.ts';
import type { SourceFlags, Sources } from '../reports/sources.ts';
import { Refusal } from '../ui/guard.ts';
import type { Change, Changes, DeadLetterSelector, Preview, SkipSelector } from '../ui/routes.ts';
import { discardRows, retryRows } from './outbox.ts';
import { pauseLines } from './pause.ts';
import { settleOne } from './settle.ts';
import { leastWaitMs, previewSkip, skipFromPage } from './ui-skips.ts';

/** After a crashed replay, the next one waits for that member's session to expire. */
const leastReplayTimeoutSeconds = 30;
const callsShown = 5;

/** The flags that the notes of a replay name, and the fields of the page's dialog that stand for them. */
const fieldsByFlag: readonly (readonly [flag: RegExp, field: string])[] = [
  [/--for-group or forGroup/g, '"For another group"'],
  [/--to or the option to/g, '"To a retry topic"'],
  [/add --accept (\S+), or set accept: .* in code/g, 'press Replay again, and accept $1'],
  [/--group or select/g, 'the filter by group'],
];

const inPageTerms = (line: string): string =>
  fieldsByFlag.reduce((text, [flag, field]) => text.replace(flag, field), line);

/** Makes the page's changes by running `outbox`, `dead-letters` and `calls`, so that both ways have the same checks. */
export class ChangesByCommand implements Changes, AsyncDisposable {
  readonly #sources: Sources;
  readonly #flags: SourceFlags;
  readonly #interrupt: AbortSignal;
  /** By topic. A second run would fence the first. */
  readonly #runs = new Map<string, Promise<void>>();

  constructor(sources: Sources, flags: SourceFlags, interrupt: AbortSignal) {
    this.#sources = sources;
    this.#flags = flags;
    this.#interrupt = interrupt;
  }

  async row(action: 'retry' | 'discard', database: string, id: string): Promise<Change> {
    const { databases, session } = this.#sources;
    const { postgres: urls, ...tables } = this.#flags;
    const [index, other] = databases.flatMap(({ name }, at) => (name === database ? [at] : []));
    if (index === undefined || other !== undefined)
      throw new ConfigError('Exactly one database must have this name. Use "sendonce outbox" instead.', ['database']);
    const flags = { ...tables, ...(urls && { postgres: urls[index]! }) };
    const { lines, exitCode } = await (action === 'retry' ? retryRows : discardRows)(id, flags, session);
    if (exitCode !== exitCodes.done) throw new Refusal(409, `Row ${id} is gone, or no longer failed.`);
    return { message: lines.join(' ') };
  }

  async preview(action: 'replay' | 'discard', selector: DeadLetterSelector, signal: AbortSignal): Promise<Preview> {
    const ends = new Map<number, number>();
    const notes: string[] = [];
    const calls: RecordedCall[] = [];
    let count = 0;
    const onLetter = (line: string): void => {
      const { partition, offset, calls: own = [] } = JSON.parse(line);
      calls.push(...own);
      ends.set(partition, Number(offset) + 1);
      count++;
    };
    // Accepted risks become notes, instead of a refusal.
    const accept = action === 'replay' ? replayRisks.join() : undefined;
    await this.#run(action, { ...selector, 'dry-run': true, accept }, signal, onLetter, (line) => notes.push(line));
    const summary = notes.pop();
    if (count === 0)
      throw new Refusal(409, `No dead letter matches. It may be resolved already. ${[summary, ...notes].join(' ')}`);
    if (calls.length > 0)
      notes.push(
        `This does not undo ${counted(calls.length, 'recorded call')}:`,
        ...calls.slice(0, callsShown).map(callLine),
      );
    const risks = replayRisks.filter((name) => notes.some((note) => note.endsWith(`[${name}]`)));
    return { count, before: Array.from(ends, (end) => end.join(':')).join(), notes, risks };
  }

  async settle(callKey: string, result: string | null, force: boolean): Promise<Change> {
    const { lines, exitCode } = await settleOne(this.#sources, callKey, result, force);
    if (exitCode !== exitCodes.done) throw new Refusal(409, lines.join(' '));
    return { message: lines.join(' ') };
  }

  async pause(change: PauseChange, onProgress: (step: string) => void): Promise<Change> {
    const { kafka, session } = this.#sources;
    const result = await changePause(await kafka(), change, Math.max(leastWaitMs, session.timeoutMs), onProgress);
    const message = pauseLines(change, result).join(' ');
    if (result.state !== 'confirmed') throw new Refusal(result.state === 'pending' ? 504 : 409, message);
    return { message };
  }

  previewSkip(selector: SkipSelector): Promise<Preview> {
    return previewSkip(this.#sources, selector);
  }

  skip(selector: SkipSelector, onProgress: (step: string) => void): Promise<Change> {
    return skipFromPage(this.#sources, selector, onProgress);
  }

  async deadLetters(
    action: 'replay' | 'discard',
    selector: DeadLetterSelector,
    onProgress: (step: string) => void,
  ): Promise<Change> {
    const { topic } = selector;
    if (this.#runs.has(topic)) throw new Refusal(409, 'A replay or discard of this topic is still running.');
    let counts = '';
    const onCounts = (line: string): void => {
      counts = line;
    };
    const onReport = (line: string): void => onProgress(line.replace(/\.$/, ''));
    const run = this.#run(action, selector, this.#interrupt, onCounts, onReport);
    this.#runs.set(topic, run);
    await run.finally(() => this.#runs.delete(topic));
    const { returned, discarded, withoutOrigin } = JSON.parse(counts);
    const message = `${action === 'replay' ? 'Replayed' : 'Discarded'} ${counted(returned ?? discarded, 'dead letter')}.`;
    if (withoutOrigin > 0)
      throw new Refusal(409, `${message} Left ${withoutOrigin} without an original topic that exists.`);
    if ((returned ?? discarded) === 0) throw new Refusal(409, 'No dead letter matches. It may be resolved already.');
    return { message };
  }

  async #run(
    action: 'replay' | 'discard',
    { topic, ...flags }: DeadLetterSelector & { readonly 'dry-run'?: true },
    interrupt: AbortSignal,
    onResult: (line: string) => void,
    onReport: (line: string) => void,
  ): Promise<void> {
    const { environment, kafkaFlags, timeoutMs, config } = this.#sources.session;
    const timeout = Math.max(leastReplayTimeoutSeconds, timeoutMs / 1_000);
    const all = { ...kafkaFlags, ...flags, timeout, force: action === 'discard', json: true };
    const options = Object.entries(all).flatMap(([name, value]) =>
      value === undefined || value === false ? [] : [value === true ? `--${name}` : `--${name}=${value}`],
    );
    let error = 'It was interrupted.';
    const stderr = onEachLine((printed) => {
      const line = inPageTerms(printed);
      if (/^error: /i.test(line)) error = line.slice('error: '.length);
      else onReport(line);
    });
    const callsOf = action === 'discard' && flags['dry-run'] ? callLookupOf(async () => this.#sources) : undefined;
    const surroundings = {
      callsOf,
      configuredKafka: () => config?.kafka,
      environment,
      stdout: onEachLine(onResult),
      stderr,
      interrupt,
    };
    const exitCode = await runDeadLetters([...options, '--', action, topic], surroundings);
    if (exitCode !== exitCodes.done && exitCode !== exitCodes.unknown)
      throw new Refusal(exitCode === exitCodes.invalid ? 400 : 502, error);
  }

  /** An interrupted run aborts its transaction, which would otherwise hold up the topic's consumers. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#runs.values());
  }
}

function onEachLine(take: (line: string) => void): Writable {
  return new Writable({
    write(chunk, _encoding, done) {
      for (const line of String(chunk).trimEnd().split('\n')) take(line);
      done();
    },
  });
}
