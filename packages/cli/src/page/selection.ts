/** Which parts of a large cluster the picture shows, and how they are connected. */
import type { DeadLetterStatus, GroupStatus, TopicStatus } from '../reports/parts.ts';
import type { Problem } from '../reports/problems.ts';
import type { Status } from '../reports/status.ts';

export interface Column<T> {
  readonly shown: readonly T[];
  readonly hidden: number;
}

export type FailureTopic =
  | ({ readonly role: 'dead-letters' } & DeadLetterStatus)
  | { readonly role: 'retry'; readonly topic: string; readonly count: number | null; readonly isExact: boolean };

export type Edge = readonly [from: string, to: string];

export interface Selection {
  readonly topics: Column<TopicStatus>;
  readonly groups: Column<GroupStatus>;
  readonly failures: Column<FailureTopic>;
  readonly edges: readonly Edge[];
}

export const topicNode = (topic: string): string => `topic ${topic}`;
export const groupNode = (group: string): string => `group ${group}`;

export const troubleIn = ({ problems }: Status, part: Problem['part']): Set<string> =>
  new Set(problems.filter((each) => each.part === part).map(({ name }) => name));

/** Trouble comes first, and then what is connected to it. `filter` keeps the names that contain it, and their neighbours. */
export function select(status: Status, filter: string, limit: number): Selection {
  const matches = (name: string): boolean => name.toLowerCase().includes(filter.trim().toLowerCase());
  const column = <T>(items: readonly T[], rank: (item: T) => number): Column<T> => ({
    shown: items.toSorted((a, b) => rank(a) - rank(b)).slice(0, limit),
    hidden: Math.max(0, items.length - limit),
  });
  const troubled = troubleIn(status, 'group');
  const neighboursOf = ({ group, topics }: GroupStatus): string[] => [
    ...topics.map(({ topic }) => topic),
    ...status.deadLetters
      .filter(({ topic, messages }) => topic.startsWith(`${group}.`) || messages.some((each) => each.group === group))
      .map(({ topic }) => topic),
  ];
  const groups = column(
    status.groups.filter((each) => matches(each.group) || neighboursOf(each).some(matches)),
    ({ group }) => Number(!troubled.has(group)),
  );
  const neighbours = groups.shown.flatMap(neighboursOf);
  const ofMatchingGroups = new Set(groups.shown.filter(({ group }) => matches(group)).flatMap(neighboursOf));
  const isWanted = ({ topic }: { readonly topic: string }): boolean => matches(topic) || ofMatchingGroups.has(topic);
  const order = new Map([...new Set(neighbours)].map((topic, index) => [topic, index]));
  const rankOf = ({ topic }: { readonly topic: string }): number => order.get(topic) ?? order.size;
  const topics = column(
    status.topics.filter((each) => each.role === 'events' && isWanted(each)),
    rankOf,
  );
  const failures = column(
    failureTopicsOf(status).filter(isWanted),
    (each) => rankOf(each) + (each.count ? 0 : order.size + 1),
  );
  const edges = groups.shown.flatMap((group): Edge[] => {
    const own = new Set(neighboursOf(group));
    const among = (all: readonly { readonly topic: string }[]): string[] =>
      all.filter(({ topic }) => own.has(topic)).map(({ topic }) => topicNode(topic));
    const node = groupNode(group.group);
    return [
      ...among(topics.shown).map((from): Edge => [from, node]),
      ...among(failures.shown).map((to): Edge => [node, to]),
    ];
  });
  // In the order of their groups, so that few edges cross.
  return {
    topics,
    groups,
    failures: { ...failures, shown: failures.shown.toSorted((a, b) => rankOf(a) - rankOf(b)) },
    edges,
  };
}

function failureTopicsOf({ topics, groups, deadLetters }: Status): FailureTopic[] {
  const lags = new Map(groups.flatMap((group) => group.topics).map((each) => [each.topic, each]));
  const retries = topics
    .filter(({ role }) => role === 'retry')
    .map(
      ({ topic }): FailureTopic => ({
        role: 'retry',
        topic,
        count: lags.get(topic)?.lag ?? null,
        isExact: lags.get(topic)?.isExact ?? false,
      }),
    );
  return [...deadLetters.map((each): FailureTopic => ({ role: 'dead-letters', ...each })), ...retries];
}
