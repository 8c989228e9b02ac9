import { type Audience, listed, type ReplayRoute } from '@sendonce/consumer/operations';

/** Tells the operator where the replays of a route go, and which other groups read that topic. */
export function audienceOf({ target: { topic }, group }: ReplayRoute, { readers, isStopped }: Audience): string {
  const sentences = [`The replay goes to ${topic}, for ${group === null ? 'every group' : `group ${group}`}.`];
  if (typeof readers === 'string') sentences.push('Its other readers could not be listed.');
  else {
    const others = readers.map(({ groupId }) => groupId).filter((id) => id !== group);
    sentences.push(
      others.length === 0 ? 'No other group that this user can see reads it.' : `Also read by: ${listed(others)}.`,
    );
  }
  if (isStopped)
    sentences.push(
      `Group ${group} has no member, so the events wait until it starts. If it was renamed, replay them with --for-group or forGroup, which also works after this run.`,
    );
  return sentences.join(' ');
}
