import type { ConsumerMessage } from '../model/message.ts';
import { callDirectly, callHandler, callPolicy, type PolicyCall } from './application.ts';
import { attemptHooks } from './attempt-hooks.ts';
import { wantsCallHost } from './call-host.ts';
import { decoding, renewedValues } from './decoding.ts';
import type { DedupParts } from './dedup-calls.ts';
import { deduplication } from './deduplication.ts';
import type { Delivery, Step } from './delivery.ts';
import { HandlerLimit, handlerLimit } from './handler-limit.ts';
import { type HandlerTrace, handlerTrace } from './handler-trace.ts';
import { marks } from './marks.ts';
import { TransactionSharing } from './shared-transaction.ts';
import { ownDeadLetterCheck, type PatternMatches, retryTopicCheck } from './topic-checks.ts';
import { type QueueParts, TransactionQueue } from './transaction-queue.ts';
import { transactions } from './transactions.ts';

interface PipelineParts extends DedupParts, QueueParts {
  readonly subscription: PatternMatches;
  readonly trace: HandlerTrace;
}

interface AllParts extends PipelineParts {
  readonly limit: HandlerLimit;
  readonly transactionQueue: TransactionQueue | undefined;
}

/** Wraps the steps that follow it. Returns `next` itself if the options leave it nothing to do. */
type Middleware = (next: Step, parts: AllParts) => Step;

/** An attempt's way to the handler, outermost first. */
const middleware: readonly Middleware[] = [
  handlerLimit,
  ownDeadLetterCheck,
  attemptHooks,
  // Another handler's message must not be decoded, or claim a key.
  retryTopicCheck,
  // Before a key is claimed or a transaction begins.
  decoding,
  transactions,
  // May run the rest several times, or not at all.
  deduplication,
  handlerTrace,
  marks,
  renewedValues,
];

/** How workers reach the application's handler and failure policy. */
export interface Pipeline {
  readonly run: Step;
  /** As `run` for one message, with the other fields from `template`. Without middleware, this calls the handler directly. */
  readonly runOne: (message: ConsumerMessage, template: Delivery, following?: ConsumerMessage) => unknown;
  readonly callPolicy: PolicyCall;
  /** With `messagesPerTransaction`. */
  readonly sharing: TransactionSharing | undefined;
  /** With `transactions`: the consumer's own commits take their turn with the handlers' transactions. */
  readonly transactionQueue: TransactionQueue | undefined;
}

export function createPipeline(given: PipelineParts): Pipeline {
  const { options } = given;
  const transactionQueue = options.transactions && new TransactionQueue(options.transactions, given);
  const parts = { ...given, transactionQueue, limit: new HandlerLimit(options.maxConcurrentHandlers) };
  const last = callHandler(parts);
  const run = middleware.reduceRight((next, wrap) => wrap(next, parts), last);
  const runOne: Pipeline['runOne'] =
    run === last && !wantsCallHost(options.handle)
      ? callDirectly(options)
      : (message, template, following) => run({ ...template, messages: [message], following });
  const sharing = options.messagesPerTransaction > 1 ? new TransactionSharing(run, parts) : undefined;
  return { run, runOne, sharing, callPolicy: callPolicy(parts), transactionQueue };
}
