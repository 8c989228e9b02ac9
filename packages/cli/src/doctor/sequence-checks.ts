/** Reports an outbox whose rows were copied without its sequence, as logical replication does. */
import type { PostgresFacts } from '../model/facts.ts';
import { type Assessment, ok, warning } from './finding.ts';

const migrate = 'Run "sendonce migrate" as the owner of the tables';

export function assessSequence({ sequence }: PostgresFacts): Assessment[] {
  // A subscriber's sequence does no harm until a service switches to it, so it gets no warning.
  if (sequence?.isSubscribed) {
    const remedy = `${migrate} before a service switches to this database, but after the last write has arrived.`;
    return [{ ...ok('A subscription copies the outbox’s rows, but not its sequence.'), remedy }];
  }
  if (!sequence?.isBehind) return [];
  const problem = 'The outbox’s sequence is behind its rows: new events fail, or overtake the waiting ones.';
  const remedy = `${migrate}. If rows are still being copied here, do so after the last one.`;
  // A healthy copy that a tool such as pglogical or AWS DMS fills looks the same, since it has no subscription.
  return [{ ...warning(problem, remedy), advisory: true }];
}
