import { textOf } from '../model/key-text.ts';
import type { ListedCall } from '../model/sightings.ts';
import { counted, listed } from '../model/text.ts';
import { eventsOfStatus, type StoreCalls } from './calls.ts';
import type { Problem } from './problems.ts';

/** The calls of unfinished events are no problem by themselves: their events are running, or are reported as blocked or as dead letters. */
export function callProblems(calls: readonly ListedCall[], stores: readonly StoreCalls[]): Problem[] {
  const inDoubt = calls.filter(({ isUnsettled, isGivenUp }) => isUnsettled || isGivenUp);
  const ofNamespaces = Array.from(
    Map.groupBy(inDoubt, ({ namespace, isUnsettled }) => `${isUnsettled} ${namespace}`).values(),
    (own): Problem => {
      const names = own.map(
        (call) =>
          `"${textOf(call.name, 60)}" for ${textOf(call.storedKey)}${call.recordKey == null ? '' : ` (key ${textOf(call.recordKey, 60)})`}`,
      );
      const { namespace: name, position, isUnsettled } = own[0]!;
      const what = isUnsettled
        ? 'Its handler has committed without the result of'
        : 'Events were skipped or discarded after';
      return {
        part: 'calls',
        name,
        reason: `${what} ${counted(own.length, 'call')} that may have had an effect: ${listed(names)}.`,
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
