import { Writable } from 'node:stream';
import { type ConnectionFlags, runDeadLetters } from '@sendonce/consumer/program';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import { exitCodes } from '../model/session.ts';
import { counted } from '../model/text.ts';
import type { SourceFlags, Sources } from '../reports/sources.ts';
import { Refusal } from '../ui/guard.ts';
import type { Change, Changes, DeadLetterSelector } from '../ui/routes.ts';
import { discardRows, retryRows } from './outbox.ts';

/** After a crashed replay, the next one waits for that member's session to expire. */
const leastReplayTimeoutSeconds = 30;

/** Makes the page's changes by running `outbox` and `dead-letters`, so that both ways have the same checks. */
export class ChangesByCommand implements Changes, AsyncDisposable {
  readonly #sources: Sources;
  readonly #flags: SourceFlags;
  readonly #kafkaFlags: ConnectionFlags;
  readonly #interrupt: AbortSignal;
  /** By topic. A second run would fence the first. */
  readonly #runs = new Map<string, Promise<number>>();

  constructor(sources: Sources, flags: SourceFlags, kafkaFlags: ConnectionFlags, interrupt: AbortSignal) {
    this.#sources = sources;
    this.#flags = flags;
    this.#kafkaFlags = kafkaFlags;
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

  async deadLetters(
    action: 'replay' | 'discard',
    { topic, origin, group }: DeadLetterSelector,
    onProgress: (step: string) => void,
  ): Promise<Change> {
    if (this.#runs.has(topic)) throw new Refusal(409, 'A replay or discard of this topic is still running.');
    const { environment, timeoutMs } = this.#sources.session;
    const timeout = Math.max(leastReplayTimeoutSeconds, timeoutMs / 1_000);
    const force = action === 'discard' && origin === undefined;
    const options = Object.entries({ ...this.#kafkaFlags, origin, group, timeout, force, json: true }).flatMap(
      ([name, value]) =>
        value === undefined || value === false ? [] : [value === true ? `--${name}` : `--${name}=${value}`],
    );
    let [counts, error] = ['', ''];
    const stdout = onEachLine((line) => {
      counts = line;
    });
    const stderr = onEachLine((line) => {
      if (/^error: /i.test(line)) error = line.slice('error: '.length);
      else onProgress(line.replace(/\.$/, ''));
    });
    const surroundings = { environment, stdout, stderr, interrupt: this.#interrupt };
    const run = runDeadLetters([...options, '--', action, topic], surroundings);
    this.#runs.set(topic, run);
    const exitCode = await run.finally(() => this.#runs.delete(topic));
    if (counts === '') throw new Refusal(exitCode === exitCodes.invalid ? 400 : 502, error || 'It was interrupted.');
    const { returned, discarded, withoutOrigin } = JSON.parse(counts);
    const message = `${action === 'replay' ? 'Replayed' : 'Discarded'} ${counted(returned ?? discarded, 'dead letter')}.`;
    if (withoutOrigin > 0)
      throw new Refusal(409, `${message} Left ${withoutOrigin} without an original topic that exists.`);
    if ((returned ?? discarded) === 0) throw new Refusal(409, 'No dead letter matches. It may be resolved already.');
    return { message };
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
