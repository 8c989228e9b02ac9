import { hash } from 'node:crypto';
import { type FailingEvent, failingEventAt, SkipRefusal, skipEvent } from '../reports/skip.ts';
import type { Sources } from '../reports/sources.ts';
import { Refusal } from '../ui/guard.ts';
import type { Change, Preview, SkipSelector } from '../ui/routes.ts';
import { callNotesOf, readPosition, resultText } from './skip.ts';

/** A `--timeout` that suits the page may be shorter than a consumer needs to notice a skip or a pause and commit. */
export const leastWaitMs = 30_000;

function asConflict(error: unknown): never {
  throw error instanceof SkipRefusal ? new Refusal(409, error.message) : error;
}

/** Changes if the record is replaced, or its handler makes another call. */
function versionOf({ message, calls, unknown }: FailingEvent): string {
  const facts = [message.timestamp, calls.map(({ providerKey }) => providerKey), unknown.map(({ subject }) => subject)];
  return hash('sha256', JSON.stringify(facts), 'hex').slice(0, 16);
}

export async function previewSkip(sources: Sources, { group, position }: SkipSelector): Promise<Preview> {
  const event = await failingEventAt(sources, group, readPosition(position)).catch(asConflict);
  return { count: 1, before: versionOf(event), notes: callNotesOf(event) };
}

/** The page's confirmation stands for `--force`, but only for the calls that its preview has shown. */
export async function skipFromPage(
  shared: Sources,
  { group, position, before }: SkipSelector,
  onProgress: (step: string) => void,
): Promise<Change> {
  const sources = { ...shared, session: { ...shared.session, onProgress } };
  const event = await failingEventAt(sources, group, readPosition(position)).catch(asConflict);
  if (before !== versionOf(event))
    throw new Refusal(409, 'Nothing was skipped: its recorded calls have changed. Press Skip again to see them.');
  const result = await skipEvent(sources, event, Math.max(leastWaitMs, sources.session.timeoutMs)).catch(asConflict);
  const message = resultText(event, result);
  if (result.state === 'pending') throw new Refusal(504, message);
  return { message };
}
