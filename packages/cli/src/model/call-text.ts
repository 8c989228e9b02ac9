import type { ListedCall, RecordedCall } from './sightings.ts';

const outcomes = { succeeded: 'succeeded', failed: 'failed', unknown: 'has no result, and may have had an effect' };

/** What follows the call's name and time. */
export const callText = ({ outcome, isUnsettled }: RecordedCall): string =>
  `${outcomes[outcome]}${isUnsettled ? '; unsettled, since the handler committed without its result' : ''}`;

/** What an operator does about a call. `withResult` and `forget` name the two ways to settle it, which the page words differently. */
export function callRemedy(
  { state, outcome, isGivenUp }: Pick<ListedCall, 'state' | 'outcome' | 'isGivenUp'>,
  withResult: string,
  forget: string,
): string {
  if (isGivenUp)
    return `Its event was skipped or discarded. ${outcome === 'succeeded' ? 'Book or undo the' : 'Ask the provider, book or undo any'} effect, then ${forget}.`;
  if (state === 'recent') return 'Nothing yet. Its handler may still be running.';
  if (state === 'unsettled')
    return outcome === 'succeeded'
      ? `Its event was handled without the result. Book or undo the effect, then ${forget}.`
      : `Its event was handled without a result. Ask the provider, book or undo any effect, then ${forget}.`;
  return outcome === 'succeeded'
    ? `A retry or replay of its event gets the result. If the event is given up, undo the effect, then ${forget}.`
    : `If its event is still retried, let it wait. Otherwise ask the provider. If the call happened, ${withResult}. If not, ${forget}. For a skipped or discarded event, book or undo any effect instead, and forget the call.`;
}

/** Kafka does not show whether a group without tables in Postgres deduplicates in Redis, or not at all. */
export const withoutStoreNote = (groups: string): string =>
  `No store was found for ${groups}, so calls in Redis may be missing. If the keys are there, set --redis and --redis-prefix.`;
