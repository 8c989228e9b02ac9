import { readOutbox } from '../databases/outbox.ts';
import type { Cluster, ClusterIdentity } from '../kafka/cluster.ts';
import { type FailingEvent, readLastErrors } from '../kafka/last-errors.ts';
import { type Survey, type SurveyOptions, survey as surveyOf } from '../kafka/survey.ts';
import { mapConcurrently } from '../model/concurrency.ts';
import { Unknown } from '../model/facts.ts';
import { byTime, type ListedCall } from '../model/sightings.ts';
import { listed } from '../model/text.ts';
import { callProblems } from './call-problems.ts';
import { boundedCallsOf, type StoreCalls } from './calls.ts';
import { withEvents } from './events-of-calls.ts';
import { groupsWithLastErrors, problemsWithLastErrors } from './last-errors.ts';
import {
  type DeadLetterStatus,
  deadLetterStatusOf,
  type GroupStatus,
  groupStatusOf,
  type OutboxStatus,
  type TopicStatus,
  topicStatusOf,
} from './parts.ts';
import { deadLetterProblems, groupProblems, outboxProblems, type Problem } from './problems.ts';
import { withoutStore } from './redis-evidence.ts';
import { Gaps, type Sources, type UnknownPart } from './sources.ts';

/** What `status --json` prints. */
export interface Status {
  /** `null` if Kafka cannot be read. */
  readonly cluster: ClusterIdentity | null;
  readonly outboxes: readonly OutboxStatus[];
  readonly topics: readonly TopicStatus[];
  readonly groups: readonly GroupStatus[];
  readonly deadLetters: readonly DeadLetterStatus[];
  /** The oldest thousand. */
  readonly unsettledCalls: readonly ListedCall[];
  /** Some of the calls of events that were not handled, oldest first. Those that may be in flight are left out. */
  readonly openCalls: readonly ListedCall[];
  /** Whether `sendonce calls list` would find more. */
  readonly hasMoreCalls: boolean;
  /** The groups of sendonce that keep no keys in Postgres, and that no Redis which was read knows. If they have calls, those are missing. */
  readonly groupsWithoutStore: readonly string[];
  readonly problems: readonly Problem[];
  readonly unknown: readonly UnknownPart[];
}

const mostCalls = 1_000;

/** `options.groups` leaves out the other groups, and their topics. */
export async function statusOf(sources: Sources, options: Pick<SurveyOptions, 'groups'> = {}): Promise<Status> {
  const gaps = new Gaps();
  const readCalls = (): Promise<StoreCalls[]> =>
    gaps.readCalls(sources, async (store) => [await boundedCallsOf(store, options)]);
  const [outboxes, stores, kafka] = await Promise.all([
    gaps.readEach(sources.databases, async (database) => {
      const outbox = await readOutbox(database, sources.session.config?.typePlaces);
      return outbox === null ? [] : [{ database: database.name, ...outbox }];
    }),
    readCalls(),
    gaps.read('Kafka', readKafka(sources, options, gaps)),
  ]);
  const {
    cluster = null,
    topics = [],
    groups = [],
    deadLetters = [],
    failing = [],
    groupsWithoutStore = [],
  } = kafka ?? {};
  const stored = stores.flatMap((store) => store.calls).sort(byTime);
  const stillOpen = async (): Promise<Set<string>> =>
    new Set(
      (await readCalls()).flatMap((store) => store.calls.flatMap((call) => (call.isUnsettled ? [] : call.providerKey))),
    );
  const calls = (kafka === null ? stored : await withEvents(stored, kafka.source, stillOpen, gaps)).filter(
    ({ state, isGivenUp }) => state !== 'recent' || isGivenUp,
  );
  const [unsettled, open] = [calls.filter((call) => call.isUnsettled), calls.filter((call) => !call.isUnsettled)];
  const problems = [
    ...outboxes.flatMap(outboxProblems),
    ...problemsWithLastErrors(groupProblems(groups), failing, groups),
    ...callProblems(calls, stores),
    ...deadLetters.flatMap(deadLetterProblems),
  ];
  return {
    cluster,
    outboxes,
    topics,
    groups,
    deadLetters,
    unsettledCalls: unsettled.slice(0, mostCalls),
    openCalls: open.slice(0, mostCalls),
    hasMoreCalls: Math.max(unsettled.length, open.length) > mostCalls || stores.some(({ hasMore }) => hasMore),
    groupsWithoutStore,
    problems,
    unknown: gaps.parts,
  };
}

async function readKafka(
  sources: Sources,
  options: SurveyOptions,
  gaps: Gaps,
): Promise<
  Pick<Status, 'cluster' | 'topics' | 'groups' | 'deadLetters' | 'groupsWithoutStore'> & {
    readonly failing: readonly FailingEvent[];
    readonly source: { readonly cluster: Cluster; readonly survey: Survey };
  }
> {
  const { kafka, deadLetterTopics, session } = sources;
  const cluster = await kafka();
  const whole = await surveyOf(cluster, { ...options, deadLetterTopics }, session, gaps);
  const survey = options.groups ? narrowed(whole, options.groups, gaps) : whole;
  const topics = [...survey.topics.values()];
  session.onProgress('Reading lag');
  const groups = await mapConcurrently(survey.groups, (group) => groupStatusOf(cluster, group, survey, gaps));
  session.onProgress('Counting dead letters');
  const deadLetters = await mapConcurrently(
    topics.filter(({ role }) => role === 'dead-letters'),
    (topic) => deadLetterStatusOf(cluster, topic, gaps),
  );
  const failing = (await readLastErrors(cluster, survey)).filter(({ isFinished }) => !isFinished);
  return {
    cluster: survey.cluster,
    topics: await mapConcurrently(topics, (topic) => topicStatusOf(cluster, topic, survey)),
    groups: groupsWithLastErrors(groups, failing),
    deadLetters,
    failing,
    source: { cluster, survey },
    groupsWithoutStore: await withoutStore(sources, survey, gaps),
  };
}

/** Any group may write to any dead-letter topic, so only those that are named after another group are left out. */
function narrowed(survey: Survey, ids: readonly string[], gaps: Gaps): Survey {
  const groups = survey.groups.filter(({ id }) => ids.includes(id));
  for (const id of ids.filter((each) => !groups.some(({ id }) => id === each)))
    gaps.add(`group ${id}`, new Unknown('it does not exist, or this user may not describe it'));
  for (const { id, hiddenTopics } of groups) {
    if (hiddenTopics === undefined) continue;
    const which = `the ${hiddenTopics.length === 1 ? 'topic' : 'topics'} ${listed(hiddenTopics)}, which`;
    const reason = `it reads ${hiddenTopics.length === 0 ? 'a topic that' : which} this user may not describe`;
    gaps.add(`group ${id}`, new Unknown(reason));
  }
  const consumed = new Set(groups.flatMap(({ topics }) => topics));
  const isNamedAfter = (some: Survey['groups'], topic: string): boolean =>
    some.some(({ id }) => topic.startsWith(`${id}.`));
  const topics = [...survey.topics].filter(
    ([name, { role }]) =>
      consumed.has(name) ||
      (role === 'dead-letters' && (isNamedAfter(groups, name) || !isNamedAfter(survey.groups, name))),
  );
  return { ...survey, groups, topics: new Map(topics) };
}
