/** Pauses or resumes a group: records the request, and waits until its members' commits show that they have obeyed. */
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { isForbidden, skipGroupOf } from '@sendonce/consumer/operations';
import { ConfigError, SendonceError } from '@sendonce/foundation';
import type { Cluster } from '../kafka/cluster.ts';
import { type Group, readGroup } from '../kafka/groups.ts';
import { readPauseRequests, writePauseRequests } from '../kafka/pauses.ts';
import { clauseOf } from '../model/error-clause.ts';
import { listed } from '../model/text.ts';
import { isRetryTopicOf, type PauseState, pauseStateOf, requestsAfter } from './pause-state.ts';

export interface PauseChange {
  readonly group: string;
  /** `null` for all topics of the group. */
  readonly topic: string | null;
  readonly isPaused: boolean;
}

/** What `pause --json` and `resume --json` print. */
export interface PauseResult extends PauseState {
  readonly group: string;
  readonly members: number | null;
  /** `pending`: the request is recorded, and some member has not confirmed it. `overruled`: a later command has asked for the opposite. */
  readonly state: 'confirmed' | 'pending' | 'overruled';
}

const pollMs = 250;

export async function changePause(
  cluster: Cluster,
  change: PauseChange,
  waitMs: number,
  onProgress: (step: string) => void,
): Promise<PauseResult> {
  const { group: id, topic, isPaused } = change;
  let group = await groupOf(cluster, change);
  const refused = (error: unknown): never => {
    if (!isForbidden(error)) throw error;
    const what = `${clauseOf(error)}. This user needs READ on the group "${skipGroupOf(id)}", and on ${listed(group.topics)}.`;
    throw new SendonceError(what, { code: 'GROUP', cause: error });
  };
  const before = await readPauseRequests(cluster, id).catch(refused);
  const wanted = requestsAfter(group, before, { topic, isPaused, nowMs: Date.now() });
  const written = await writePauseRequests(cluster, id, wanted).catch(refused);
  const own = topic === null ? written.values().next().value : written.get(topic);
  if (own === undefined)
    throw new SendonceError(
      `Cannot find ${topic ?? `any topic of group "${id}"`}. Check that this user may describe it.`,
      {
        code: 'TOPIC_UNKNOWN',
      },
    );
  onProgress('Waiting for the consumers');
  for (const deadlineMs = performance.now() + waitMs; ;) {
    await delay(pollMs);
    group = (await readGroup(cluster, id)) ?? group;
    let requests = await readPauseRequests(cluster, id);
    // Commits are not conditional, so a simultaneous command may have overwritten this request with what it had read before.
    const lost = [...written].filter(
      ([name, request]) => isDeepStrictEqual(request, own) && (requests.get(name)?.atMs ?? 0) < own.atMs,
    );
    if (lost.length > 0) requests = new Map([...requests, ...(await writePauseRequests(cluster, id, new Map(lost)))]);
    const state = pauseStateOf(group, requests);
    const result = { group: id, members: group.members, ...state };
    const targets = topic === null ? group.topics : [topic];
    if (targets.some((name) => state.paused.some((each) => each.topic === name) !== isPaused))
      return { ...result, state: 'overruled' };
    if (state.unconfirmed.length + state.unattributed.length === 0) return { ...result, state: 'confirmed' };
    if (performance.now() > deadlineMs) return { ...result, state: 'pending' };
  }
}

async function groupOf(cluster: Cluster, { group: id, topic }: PauseChange): Promise<Group> {
  const group = await readGroup(cluster, id);
  if (group === null || group.topics.length === 0)
    throw new SendonceError(
      `Group "${id}" has no member and no committed offset, or this user may not describe it. "sendonce status" lists the groups.`,
      { code: 'GROUP_ID_NOT_FOUND' },
    );
  if (topic === null) return group;
  const main = group.topics.filter((name) => !isRetryTopicOf(group, name));
  if (main.includes(topic)) return group;
  const why = isRetryTopicOf(group, topic)
    ? `A retry topic follows the topics whose events it retries.`
    : `Group "${id}" does not read "${topic}".`;
  throw new ConfigError(`${why} Name one of these, or none: ${listed(main)}.`, ['topic']);
}
