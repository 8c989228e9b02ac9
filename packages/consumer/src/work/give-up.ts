import { loggedReasonOf } from '../failure/reason.ts';
import { AttemptFailure, type Delivery } from '../middleware/delivery.ts';
import type { Pipeline } from '../middleware/pipeline.ts';
import { notYetIn } from '../model/not-yet-error.ts';
import type { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Pass } from '../partition/pass.ts';

interface Dependencies {
  readonly options: ResolvedOptions;
  readonly pipeline: Pipeline;
  readonly observer: Observer;
}

/** Rejects during an outage, so that the policy is called again. After any other error, the event becomes a dead letter. */
export async function giveUp(
  delivery: Delivery,
  { error, crashes }: AttemptFailure,
  pass: Pass,
  deps: Dependencies,
): Promise<boolean> {
  const { pipeline, observer, options } = deps;
  // An event that crashes the process may do so in its decoder, or in the hook.
  if (crashes > 0) return false;
  const { topic, partition, offset } = delivery.messages[0]!;
  try {
    await pipeline.run({ ...delivery, givenUp: { error } });
  } catch (thrown) {
    const failure = AttemptFailure.of(thrown);
    if (failure.isOutage || notYetIn(failure.error) !== null || pass.isCancelled) throw failure.error;
    if (failure.error === error) return false;
    const reason = await loggedReasonOf(failure.error, options.onFailure.redact);
    observer.warn(`onGiveUp has failed, so the event is dead-lettered: ${reason}`, 'SENDONCE_CONSUMER_TROUBLE', {
      topic,
      partition,
      offset,
    });
    return false;
  }
  observer.info(`onGiveUp has finished the event: ${await loggedReasonOf(error, options.onFailure.redact)}`, {
    topic,
    partition,
    offset,
  });
  return true;
}
