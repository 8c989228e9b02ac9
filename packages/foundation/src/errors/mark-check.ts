import { SendonceError } from './errors.ts';

/**
 * Fails a batch handler that returns although it has left events unmarked.
 *
 * A handler that never calls `markDone` reports success by returning. One that does call it may have caught an event's error, and then
 * the missing mark is the only sign of that failure. A call in which every event has failed has no mark at all, so the check remembers the
 * topics whose events the handler marks. An event that was ignored on purpose looks like one that has failed, and needs its mark too.
 *
 * @limit Deduplication: Until a process has seen its batch handler call `markDone` for a topic, a return without marks means success.
 * Nothing tells it from a handler that has no need to mark. If the handler catches errors, and all events fail from the process's start,
 * those events are lost. Rethrow the first error.
 */
export class MarkCheck {
  readonly #markedTopics = new Set<string | undefined>();

  /** Runs one call of the handler, which reports each of its marks to `noteMark`. Marks count only until the call has ended. */
  async run<M, R>(
    messages: readonly M[],
    topicOf: (message: M) => string | undefined,
    call: (noteMark: (message: M) => void) => Promise<R>,
    isExempt?: () => boolean,
  ): Promise<R> {
    const marked = new Set<M>();
    let isRunning = true;
    const noteMark = (message: M): void => {
      if (!isRunning) return;
      marked.add(message);
      this.#markedTopics.add(topicOf(message));
    };
    const result = await call(noteMark).finally(() => (isRunning = false));
    if (this.#markedTopics.size === 0 || isExempt?.()) return result;
    const unmarked = messages.filter((message) => !marked.has(message) && this.#markedTopics.has(topicOf(message)));
    if (unmarked.length === 0) return result;
    throw new SendonceError(
      `The batch handler uses markDone, but returned with ${unmarked.length} of ${messages.length} events unmarked, which counts as a failure. Call markDone for every event that it finishes or ignores, and rethrow errors that it catches`,
      { code: 'NOT_MARKED' },
    );
  }
}
