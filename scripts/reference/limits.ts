import { sentencesOf, withoutMargin } from './docstrings.ts';
import { oneLine, type Report } from './markdown.ts';
import { locationOf, type ParsedFile } from './sources.ts';

/** The features that a limit may name, and who uses each. */
export const features: ReadonlyMap<string, string> = new Map([
  ['Calls', 'use `call` or `fetchJson` in a handler'],
  ['Command', 'run the `sendonce` command'],
  ['Connections', 'connect to a Kafka cluster'],
  ['Consumer', 'consume events'],
  ['Dead letters', 'have a dead-letter topic or retry topics'],
  ['Deduplication', 'rely on idempotency keys to skip duplicates'],
  ['Delayed events', 'publish with `delayMs` or `at`'],
  ['Derived keys', 'publish in a handler without setting `idempotencyKey`'],
  ['Development', 'run a service under `sendonce dev`'],
  ['Failed runs', 'leave work running when a handler or transaction fails'],
  ['Health', 'read `health()`'],
  ['KafkaJS alias', 'install `@sendonce/kafkajs` in place of KafkaJS'],
  ['Kafka transactions', 'set `transactionalId` or `transactions`'],
  ['NestJS', 'use the NestJS module or strategy'],
  ['ORMs', 'use an ORM or a query builder'],
  ['Outbox', 'publish with `postgres`'],
  ['Postgres', 'run handlers or transactions in Postgres'],
  ['Producer', 'send records to Kafka'],
  ['Redis', 'store idempotency keys in Redis'],
  ['Shared limiters', 'share a limiter, queue or batcher between handlers'],
  ['Telemetry', 'record traces or metrics'],
  ['Test bed', 'test with the test bed or `rerunHandlers`'],
  ['Typed topics', 'use `defineTopic` or `decode`'],
]);

export interface Limit {
  readonly feature: string;
  readonly text: string;
}

interface CommentText {
  readonly start: number;
  text: string;
}

/** A file's comments, where line comments that follow each other count as one. */
function commentsOf({ comments, text }: ParsedFile): CommentText[] {
  const joined: CommentText[] = [];
  for (const [at, { type, start, value }] of comments.entries()) {
    const previous = comments[at - 1];
    const continues = type === 'Line' && previous?.type === 'Line' && /^\n *$/.test(text.slice(previous.end, start));
    if (continues) joined.at(-1)!.text += `\n${value}`;
    else joined.push({ start, text: value });
  }
  return joined;
}

/** Finds a file's paragraphs of the form `@limit FEATURE: What goes wrong. The remedy.` */
export function limitsOf(file: ParsedFile, report: Report): Limit[] {
  return commentsOf(file).flatMap(({ start, text }) => {
    const paragraphs = withoutMargin(text).match(/(?<!`)@limit\b.*(\n(?!@\w+\s).+)*/g) ?? [];
    return paragraphs.flatMap((paragraph): Limit[] => {
      const plain = oneLine(paragraph).replaceAll(/\{@link (\S+)\}/g, '`$1`');
      const [, feature = '', words = ''] = /^@limit ([^:]+): (.+)$/.exec(plain) ?? [];
      if (features.has(feature) && sentencesOf(words).length >= 2 && words.endsWith('.'))
        return [{ feature, text: words }];
      const fault =
        feature === '' || features.has(feature)
          ? 'a limit needs the form "@limit FEATURE: What goes wrong. The remedy."'
          : `a limit names "${feature}", which is not a feature in scripts/reference/limits.ts`;
      report(`${locationOf(file, start)}: ${fault}`);
      return [];
    });
  });
}
