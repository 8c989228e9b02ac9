import type { KafkaAccess, ReplayRoute } from '@sendonce/consumer/operations';
import { isRetryTopicOf, topicsByGroup } from '@sendonce/consumer/operations';

const groupsNamed = 20;

/** Returns an `onRoute` callback that tells the operator where replays go, and which other groups read that topic. */
export function audienceReporter(
  access: KafkaAccess,
  report: (line: string) => void,
): (route: ReplayRoute) => Promise<void> {
  let groups: Promise<ReadonlyMap<string, ReadonlySet<string>> | null> | undefined;
  return async (route) => {
    const { topic } = route.target;
    groups ??= topicsByGroup(access, topic).catch(() => null);
    const all = await groups;
    report(audienceOf(route, all && [...all.keys()].filter((id) => all.get(id)!.has(topic)).sort()));
  };
}

/** Describes who will see the replays of a route. `readers` are the groups that read its topic, or `null` if they could not be listed. */
function audienceOf({ origin, target: { topic }, group }: ReplayRoute, readers: readonly string[] | null): string {
  const others = readers?.filter((id) => id !== group);
  const sentences = [`The replay goes to ${topic}, for ${group === null ? 'every group' : `group ${group}`}.`];
  if (others === undefined) sentences.push('Its other readers could not be listed.');
  else if (others.length === 0) sentences.push('No other group that this user can see reads it.');
  else {
    const more = others.length > groupsNamed ? ` and ${others.length - groupsNamed} more` : '';
    sentences.push(`Also read by: ${others.slice(0, groupsNamed).join(', ')}${more}.`);
  }
  if (group === null || isRetryTopicOf(group, topic)) return sentences.join(' ');
  if (others?.length !== 0) sentences.push('sendonce consumers skip it; other clients receive it again (see --to).');
  if (topic !== origin.topic)
    sentences.push(
      'Unless it is a retry topic or in originalTopics, events get new keys there, and their calls are repeated.',
    );
  return sentences.join(' ');
}
