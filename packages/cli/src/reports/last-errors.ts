/** Adds the errors that consumers report under `sendonce dev` to the status and to lists of events. */
import type { FailingEvent } from '../kafka/last-errors.ts';
import { isSamePosition, type Position, positionText } from '../model/sightings.ts';
import { listed } from '../model/text.ts';
import type { FoundEvent } from '../timeline/events.ts';
import type { GroupStatus } from './parts.ts';
import type { Problem } from './problems.ts';

function lastErrorOf(
  failing: readonly FailingEvent[],
  group: string | null,
  position: Position | null,
): string | undefined {
  return failing.find((each) => each.group === group && isSamePosition(position, each.position))?.lastError;
}

export function eventsWithLastErrors(events: readonly FoundEvent[], failing: readonly FailingEvent[]): FoundEvent[] {
  const unfinished = failing.filter(({ isFinished }) => !isFinished);
  return events.map((event) => ({
    ...event,
    groups: event.groups.map((outcome) => {
      if (outcome.isGivenUp) return { ...outcome, reason: lastErrorOf(failing, outcome.group, event.position) ?? null };
      const lastError =
        outcome.state === 'waiting' ? lastErrorOf(unfinished, outcome.group, event.position) : undefined;
      return lastError === undefined ? outcome : { ...outcome, lastError };
    }),
  }));
}

export function groupsWithLastErrors(groups: readonly GroupStatus[], failing: readonly FailingEvent[]): GroupStatus[] {
  return groups.map((status) => ({
    ...status,
    waitingKeys: status.waitingKeys.map((key) => {
      const lastError = lastErrorOf(failing, status.group, key.position);
      return lastError === undefined ? key : { ...key, lastError };
    }),
  }));
}

/** A group reports a blocked partition only after some seconds, so an error that no problem shows yet becomes one of its own. */
export function problemsWithLastErrors(
  problems: readonly Problem[],
  failing: readonly FailingEvent[],
  groups: readonly GroupStatus[],
): Problem[] {
  const explained = problems.map((problem) => {
    const lastError = lastErrorOf(failing, problem.name, problem.position ?? null);
    return lastError === undefined ? problem : { ...problem, lastError };
  });
  const others = failing.filter(
    ({ group, lastError }) => !explained.some((each) => each.name === group && each.lastError === lastError),
  );
  const added = Array.from(
    Map.groupBy(others, ({ group, lastError }) => JSON.stringify([group, lastError])).values(),
    (all): Problem => {
      const { group, position, lastError } = all[0]!;
      const isStopped = groups.some((each) => each.group === group && each.members === 0);
      return {
        part: 'group',
        name: group,
        reason: `It has failed to handle ${listed(all.map((each) => positionText(each.position)))}.`,
        remedy: isStopped
          ? 'This error is from before its consumer ended, and nothing retries now. Start the consumer, or see its log for why it does not run.'
          : 'Remove the cause. The consumer retries by itself, also after a restart.',
        position,
        lastError,
      };
    },
  );
  return [...added, ...explained];
}
