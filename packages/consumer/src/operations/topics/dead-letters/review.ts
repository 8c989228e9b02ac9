import { failedGroupOf, type ReplayRoute } from '../../../failure/dead-letter-record.ts';
import { defaultKeyRetentionMs, keyRetentionMsOf } from '../../../failure/earlier-positions.ts';
import { existingTopics } from '../../../failure/missing-topics.ts';
import type { Reader } from '../topic-groups.ts';
import type { DeadLetterTopic } from './dead-letter-topic.ts';
import { type CheckOptions, LaterEvents } from './later-events.ts';
import type { Resolutions } from './resolutions.ts';
import { settingOf } from './resolutions-topic.ts';
import {
  type Replacements,
  type ReplayRisk,
  type Risk,
  refusalOf,
  risksOfAge,
  risksOfAudience,
  risksOfCompaction,
  risksOfHandover,
  risksOfKeyScope,
  risksOfOrder,
  risksOfRepeat,
  risksOfRoute,
  risksOfState,
  riskText,
} from './risks.ts';
import { type Choice, isRetryTopicOf, originNameOf, type Selection } from './selector.ts';
import { type TargetGroup, TargetGroups } from './target-groups.ts';
import { isUnread } from './unread-replays.ts';

export interface ReviewOptions extends CheckOptions, Pick<Selection, 'forGroup' | 'takesUnknown'> {
  /** The risks despite which the replay goes ahead. */
  readonly accept: readonly ReplayRisk[];
  /** Called once for each combination of group and destination topic. */
  readonly onRoute?: ((route: ReplayRoute, audience: Audience) => void) | undefined;
}

/** Who would get the replays of a route. */
export interface Audience {
  /** The groups that read the route's topic, or the reason why they are unknown. */
  readonly readers: readonly Reader[] | string;
  /** Whether the route's group has no member. */
  readonly isStopped: boolean;
}

function append(lists: Map<string, string[]>, name: string, origin: string): void {
  if (lists.has(name)) lists.get(name)!.push(origin);
  else lists.set(name, [origin]);
}

/** Collects the dead letters that a run would replay, and finds their risks before the first one is replayed. */
export class Review {
  readonly groups: TargetGroups;
  readonly #options: ReviewOptions;
  readonly #topic: DeadLetterTopic;
  readonly #resolutions: Resolutions;
  readonly #laterEvents: LaterEvents;
  readonly #routes = new Map<string, { readonly route: ReplayRoute; readonly origins: string[] }>();
  /** For each destination topic, the dead letters with a key whose original topic is a different one. */
  readonly #redirected = new Map<string, Replacements>();
  /** For each group that has not read its replays, those that the run would repeat. */
  readonly #repeated = new Map<string, string[]>();
  /** With `forGroup`, the dead letters of each other group. */
  readonly #handedOver = new Map<string, string[]>();
  readonly #old: string[] = [];
  readonly #pastRetention: string[] = [];

  constructor(options: ReviewOptions, topic: DeadLetterTopic, resolutions: Resolutions) {
    this.#options = options;
    this.#topic = topic;
    this.#resolutions = resolutions;
    this.#laterEvents = new LaterEvents(options, topic, resolutions);
    this.groups = new TargetGroups(options, topic.letters);
  }

  /** With `forGroup`, reopens the dead letters that were replayed only for other groups, which have not read them. See unread-replays.ts. */
  async reopenUnread(): Promise<void> {
    const { forGroup, transport, runtime } = this.#options;
    if (forGroup === undefined) return;
    const others = this.#resolutions.destinations.filter(({ group }) => group !== null && group !== forGroup);
    if (others.length === 0) return;
    const groups = new Map<string, TargetGroup>();
    for (const groupId of new Set(others.map(({ group }) => group!))) {
      const group = await this.groups.describe(groupId);
      if (typeof group === 'object') groups.set(groupId, group);
    }
    const names = [...new Set(others.map(({ topic }) => topic))];
    const topics = await this.#topic.letters.retried(() => existingTopics(transport, names));
    const evidence = { groups, topicIdOf: (topic: string) => topics.get(topic)?.topicId, nowMs: runtime.wallClockMs() };
    this.#resolutions.reopen((each) => each.to?.group !== forGroup && isUnread(each, evidence));
  }

  /** Adds the dead letters that would be replayed to the review, and ignores the other choices. */
  add(choices: readonly Choice[]): void {
    const nowMs = this.#options.runtime.wallClockMs();
    for (const { letter, route } of choices) {
      if (route === undefined) continue;
      const { topic } = route.target;
      const isRedirected = topic !== route.origin.topic;
      const origin = originNameOf(letter);
      this.#laterEvents.add(letter, route, origin);
      const ageMs = nowMs - letter.timestamp;
      if (ageMs > defaultKeyRetentionMs) this.#old.push(origin);
      else if (ageMs > keyRetentionMsOf(letter)) this.#pastRetention.push(origin);
      for (const { group } of this.#resolutions.destinationsOf(letter)) append(this.#repeated, group!, origin);
      const failedIn = failedGroupOf(letter);
      if (failedIn !== null && failedIn !== route.group) append(this.#handedOver, failedIn, origin);
      if (isRedirected && letter.key !== null) this.#addRedirected(route, origin);
      const name = JSON.stringify([topic, route.group, isRedirected]);
      if (!this.#routes.has(name)) this.#routes.set(name, { route, origins: [] });
      this.#routes.get(name)!.origins.push(origin);
    }
  }

  /**
   * Ends the review, and reports each accepted risk.
   * @throws {ConfigError} if a risk is not accepted.
   */
  async settle(report: (risk: string) => void): Promise<void> {
    if (this.#routes.size === 0) return;
    const risks = [
      ...(await this.#risksOfGroups()),
      ...(await this.#risksOfRoutes()),
      ...(await this.#risksOfKeys()),
      ...(await this.#risksOfState()),
      ...risksOfAge(this.#old, this.#pastRetention),
    ];
    const refused = risks.filter(({ name }) => !this.#options.accept.includes(name));
    if (refused.length > 0) throw refusalOf(refused);
    for (const risk of risks) report(riskText(risk));
  }

  /** Whether a replay may do without its group's name: no other group reads its topic, or the caller has accepted that they get it. */
  async mayReachAll({ target, group }: ReplayRoute): Promise<boolean> {
    if (this.#options.accept.includes('other-groups')) return true;
    const readers = await this.groups.readersOf(target.topic);
    return typeof readers !== 'string' && readers.every(({ groupId }) => groupId === group);
  }

  #addRedirected({ group, target: { topic } }: ReplayRoute, origin: string): void {
    const lists = this.#redirected.get(topic) ?? { replacing: [], possiblyReplacing: [] };
    this.#redirected.set(topic, lists);
    // A retry topic holds no current values. At worst, the replay replaces a retry of the same key that is still waiting there.
    lists[isRetryTopicOf(group, topic) ? 'possiblyReplacing' : 'replacing'].push(origin);
  }

  async #risksOfGroups(): Promise<Risk[]> {
    const risks = [...this.#repeated].flatMap(([group, origins]) => risksOfRepeat(group, origins));
    // After a rename, the dead letters come from one group, and that has stopped.
    for (const [group, origins] of this.#handedOver)
      if (this.#handedOver.size > 1 || !(await this.#isStopped(group)))
        risks.push(...risksOfHandover(group, this.#options.forGroup!, origins));
    return risks;
  }

  async #isStopped(groupId: string): Promise<boolean> {
    const group = await this.groups.describe(groupId);
    return typeof group === 'object' && group.members.count === 0;
  }

  async #risksOfRoutes(): Promise<Risk[]> {
    const risks: Risk[] = [];
    for (const { route, origins } of this.#routes.values()) {
      const { group, target } = route;
      const readers = await this.groups.readersOf(target.topic);
      this.#options.onRoute?.(route, { readers, isStopped: group !== null && (await this.#isStopped(group)) });
      // A replay that names no group is for every group, including those that read the topic only later.
      if (group !== null) risks.push(...risksOfRoute(group, route, await this.groups.describe(group), origins));
      risks.push(...risksOfKeyScope(route, origins), ...risksOfAudience(route, readers, origins));
    }
    return risks;
  }

  async #risksOfKeys(): Promise<Risk[]> {
    const effects = await this.#laterEvents.effects();
    const risks = [...effects].flatMap(([topic, each]) => risksOfOrder(topic, each));
    const routes = Array.from(this.#routes.values(), ({ route }) => route);
    for (const [topic, lists] of [...effects, ...this.#redirected]) {
      const route = routes.find(({ target }) => target.topic === topic);
      if (route === undefined || lists.replacing.length + lists.possiblyReplacing.length === 0) continue;
      const policy = await settingOf(this.#options.transport, topic, 'cleanup.policy');
      // Operators need no permission to read the settings of a retry topic, which must not be compacted in any case.
      if (policy !== null || !isRetryTopicOf(route.group, topic))
        risks.push(...risksOfCompaction(topic, policy, lists));
    }
    return risks;
  }

  async #risksOfState(): Promise<Risk[]> {
    const { log, hasLog } = this.#topic;
    const origins = [...this.#routes.values()].flatMap((each) => each.origins);
    const mirrored = this.#options.takesUnknown ? null : await this.#topic.mirrorNotice(this.#resolutions);
    const policy = hasLog ? await settingOf(this.#options.transport, log.topic, 'cleanup.policy') : null;
    const expiring = `Topic "${log.topic}" deletes old records, so resolved dead letters may count as open again. Set cleanup.policy=compact on it.`;
    return [...risksOfState(mirrored, origins), ...risksOfState(policy?.includes('delete') ? expiring : null, origins)];
  }
}
