import { MarkCheck } from '@sendonce/foundation';
import type { BatchHandler, BatchMarks } from '../model/handler.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { fail } from '../model/option-values.ts';
import { batchResults, settled } from './batch-results.ts';

/** Calls the batch handlers of one deduplicator, and checks what they have marked and returned. */
export class BatchCalls {
  /** The checks, by their handler's source text, since a handler that is written inline is a new function for each batch. */
  readonly #checks = new Map<string, MarkCheck>();

  /** Resolves with one result for each message. Only a lease store's `context` has a `markDone`, because a transaction commits as a whole. */
  async run<M extends ConsumedMessage, Context extends object, R>(
    handler: BatchHandler<M, Context & BatchMarks, R>,
    fresh: readonly M[],
    context: Context,
    at: TopicPartition | undefined,
  ): Promise<readonly (R | undefined)[]> {
    const given = [...fresh];
    // The consumer's messages from a retry topic name their original topic.
    const topicOf = (message: ConsumedMessage & { readonly sourceTopic?: string }): string | undefined =>
      message.sourceTopic ?? message.topic ?? at?.topic;
    const returned = await this.#checkOf(handler).run<ConsumedMessage, unknown>(fresh, topicOf, async (noteMark) => {
      let own: ReadonlySet<ConsumedMessage> | undefined;
      const markDone: BatchMarks['markDone'] = (message, result) => {
        own ??= new Set(fresh);
        if (!own.has(message)) fail('markDone', 'takes one of the message objects that the handler was given');
        noteMark(message);
        return (context as Partial<BatchMarks>).markDone?.(message, result) ?? Promise.resolve();
      };
      return settled(await handler(given, { ...context, markDone }));
    });
    return batchResults<M, R>(fresh, given, returned);
  }

  #checkOf(handler: object): MarkCheck {
    const source = String(handler);
    if (!this.#checks.has(source)) this.#checks.set(source, new MarkCheck());
    return this.#checks.get(source)!;
  }
}
