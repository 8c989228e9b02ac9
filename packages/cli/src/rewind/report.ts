import { alignedRows } from '../dead-letters/format.ts';
import { hiddenWord } from '../model/key-text.ts';
import { exitCodes, type Report } from '../model/session.ts';
import { counted, durationText, listed } from '../model/text.ts';
import type { Plan } from './plan.ts';
import { stopMembers } from './refusals.ts';
import type { RewindRequest } from './request.ts';
import { earlyMember, type Warning } from './risks.ts';

export interface Outcome {
  readonly state: 'preview' | 'unconfirmed' | 'rewound';
  readonly request: RewindRequest;
  readonly plan: Plan;
  readonly warnings: readonly Warning[];
  readonly database: string | null;
  readonly members: number | null;
  readonly nowMs: number;
  /** The operator's command, without its period and `--execute`. */
  readonly typed: string;
}

/** A longer table would push the counts off the screen. */
const partitionsShown = 12;

const present = (...lines: readonly (string | false)[]): string[] => lines.filter((line) => line !== false);

export function reportOf(outcome: Outcome): Report {
  const { state, request, plan, warnings, database, members, nowMs, typed } = outcome;
  const { groupId: group, namespace, sinceMs, isFromEarliest, topics, isAgain: again } = request;
  const { steps, events, withoutKey, givenUp, gone, later, expired, overwritten, overtaken } = plan;
  // While members run, the period has no end yet.
  const untilMs = again && !members ? Math.min(request.untilMs ?? plan.endMs, plan.endMs) : request.untilMs;
  const since = isFromEarliest ? 'earliest' : new Date(sinceMs).toISOString();
  const until = untilMs === null ? null : new Date(untilMs).toISOString();
  const isReady = state !== 'rewound' && !members && steps.length > 0;
  const command = isReady ? `${typed} --since ${since}${until ? ` --until ${until}` : ''} --execute` : null;
  const heading = alignedRows([
    ['Group', topics === null ? group : `${group}, only ${topics.join(', ')}`],
    ['Database', database === null ? 'none' : `${database}, namespace ${namespace}`],
    ['Period', `${since}${isFromEarliest ? '' : ` (${durationText(nowMs - sinceMs)} ago)`} to ${until ?? 'now'}`],
  ]);
  const paragraphs = [
    heading,
    countLines(outcome),
    tableOf(plan),
    again && events > 0 && state !== 'rewound' ? secondRunLines(outcome, since, until) : [],
    warnings.map(({ message }) => `Warning: ${message}`),
    nextLines(outcome, command),
  ];
  const partitions = steps.map(({ topic, partition, committed, from, events, withoutKey }) => {
    return { topic, partition, committed: `${committed}`, from: `${from}`, events, withoutKey };
  });
  const counts = { events, withoutKey, givenUp, gone, later, expired, overwritten, overtaken };
  return {
    json: { state, group, members, database, namespace, since, until, again, ...counts, partitions, warnings, command },
    lines: paragraphs.flatMap((lines) => (lines.length > 0 ? ['', ...lines] : [])).slice(1),
    exitCode: state === 'unconfirmed' ? exitCodes.invalid : warnings.length > 0 ? exitCodes.unknown : exitCodes.done,
  };
}

function countLines({ request, plan }: Outcome): string[] {
  const { events, givenUp, gone, goneTopics, later, hasSeveralTopics } = plan;
  const withoutKey = plan.withoutKey - givenUp;
  const unkeyed = `Up to ${counted(withoutKey, 'event')} without a stored idempotency key will run`;
  const kinds = 'such as skipped events and dead letters, even discarded ones';
  if (request.isAgain)
    return present(
      `${counted(events, 'handled event')} will run again.`,
      events > 0 && hasSeveralTopics && topicsLine(plan),
      withoutKey > 0 && `${unkeyed} too, ${kinds}.`,
      givenUp > 0 && givenUpLine(givenUp),
      later > 0 && `${counted(later, 'event')} handled after the period will not run again.`,
    );
  return present(
    givenUp > 0 && givenUpLine(givenUp),
    withoutKey > 0
      ? `${unkeyed}, ${kinds}.`
      : `No ${givenUp > 0 ? 'other ' : ''}event will run because of this rewind.`,
    events > 0 && `${counted(events, 'handled event')} will be skipped. To run handled events too, add --again.`,
    gone > 0 &&
      `Kafka cannot deliver ${gone} of the period's handled events in ${listed(goneTopics)}. Unless they were for another group, others may be gone too.`,
    events + gone === 0 &&
      !request.isFromEarliest &&
      "The period was found by the records' timestamps alone. If the group was behind, go back that much further.",
  );
}

/** A stopped group's commits do not show whether its consumer sets `holdKeys`, so this line names the condition. */
function givenUpLine(count: number): string {
  return `${counted(count, 'event')} that an operator gave up will run only if the consumer does not set holdKeys. With holdKeys, a skip stays in force, since later events of its record key have run.`;
}

/** A stopped group has commits but no subscription, so this line names a condition, and is no warning. */
function topicsLine({ steps }: Plan): string {
  const totals = new Map<string, number>();
  for (const { topic, events } of steps) if (events > 0) totals.set(topic, (totals.get(topic) ?? 0) + events);
  const counts = [...totals.keys()].sort().map((topic) => `${totals.get(topic)} in ${topic}`);
  return `They run only if the fixed service still reads their topics: ${counts.join(', ')}.`;
}

/** Nothing that is stored shows whether a handler overwrites, makes calls or publishes, so these lines name their conditions. */
function secondRunLines(
  { request: { topics, isFromEarliest }, plan, members }: Outcome,
  since: string,
  until: string | null,
): string[] {
  // The application may have given the last event's rows a time after `until`, so the end is named only if later events need it.
  const period = `from ${isFromEarliest ? 'the start' : since} ${plan.later > 0 ? `to before ${until}` : 'on'}`;
  const writes = `what it wrote ${topics === null ? '' : `for ${topics.join(', ')} `}${period}`;
  return present(
    'The writes of the first run are not undone.',
    members
      ? 'Undo nothing yet: stop the group, preview again, undo from the start that is printed then, and execute.'
      : `Unless the handler overwrites, undo ${writes}, before you run the command below.`,
    plan.gone > 0 && 'Keep the writes of the events that cannot run again.',
    'If the handler makes calls, it repeats them with the same call keys.',
    'It must reach each unsettled call again, so settle those first: see "sendonce calls list".',
    'An event that onGiveUp has handled is counted above, but is skipped, so keep its writes.',
    'If it publishes, a changed event is a conflict, which blocks consumers that have no dead-letter topic.',
    'Publish corrections under their own idempotency keys; see "Correct published events" in docs/reference/runbook.md.',
    'If the handler delays events, they are scheduled anew, even cancelled ones.',
  );
}

function tableOf({ steps }: Plan): string[] {
  if (steps.length === 0) return [];
  const rows = steps
    .slice(0, partitionsShown)
    .map(({ topic, partition, committed, from, events, withoutKey }) =>
      [topic, partition, committed, from, events + withoutKey].map(String),
    );
  return present(
    ...alignedRows([['TOPIC', 'PARTITION', 'COMMITTED', 'REREADS FROM', 'EVENTS'], ...rows]),
    steps.length > partitionsShown && `--json lists all ${steps.length} partitions.`,
    steps.some(({ from, committed }) => from > committed) &&
      'A committed offset at an earlier held key stays where it is.',
  );
}

function nextLines({ request, plan, members, warnings }: Outcome, command: string | null): string[] {
  if (plan.steps.length === 0) return ['There is nothing to rewind.'];
  if (members) return [`Nothing was changed. The group has ${counted(members, 'member')}. ${stopMembers}`];
  if (command === null) {
    const start = request.isAgain
      ? ' Start the fixed service, and no instance with the old code.'
      : ' Start the service.';
    return [`Rewound ${counted(plan.steps.length, 'partition')}.${warnings.includes(earlyMember) ? '' : start}`];
  }
  const how = warnings.some(({ needsForce }) => needsForce)
    ? ' despite the warnings, add --force to this command'
    : ', run';
  return present(
    `Nothing was changed. To rewind${how}:`,
    `  ${command}`,
    command.includes(hiddenWord) && `Replace each ${hiddenWord} with the value that you gave.`,
  );
}
