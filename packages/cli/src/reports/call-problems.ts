import { textOf } from '../model/key-text.ts';
import type { ListedCall } from '../model/sightings.ts';
import { counted, listed } from '../model/text.ts';
import { eventsOfStatus, type StoreCalls } from './calls.ts';
import type { Problem } from './problems.ts';

/** The calls of unfinished events are no problem by themselves: their events are running, or are reported as blocked or as dead letters. */
export function callProblems(unsettled: readonly ListedCall[], stores: readonly StoreCalls[]): Problem[] {
  const ofNamespaces = Array.from(
    Map.groupBy(unsettled, ({ namespace }) => namespace),
    ([name, own]): Problem => {
      const names = own.map((call) => `"${textOf(call.name, 60)}" for ${textOf(call.storedKey)}`);
      const { position } = own[0]!;
      return {
        part: 'calls',
        name,
        reason: `Its handler has committed without the result of ${counted(own.length, 'call')} that may have had an effect: ${listed(names)}.`,
        remedy:
          'Run "sendonce calls list", and ask the provider about each call key. Book or undo any effect, then settle the call with --forget.',
        repair: 'calls',
        ...(position && { position }),
      };
    },
  );
  const unread = stores
    .filter(({ mayHideUnsettled }) => mayHideUnsettled)
    .map(
      ({ store }): Problem => ({
        part: 'calls',
        name: store,
        reason: `Over ${eventsOfStatus} events have recorded calls. The others were not read, and may be unsettled.`,
        remedy: 'Run "sendonce calls list", which reads them all.',
      }),
    );
  return [...ofNamespaces, ...unread];
}
