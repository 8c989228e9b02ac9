/**
 * Makes a message wait after a `NotYetError`. Its attempt has ended by then, so it holds no transaction, lease or handler slot. It keeps its
 * place in the partition, and the committed offset stays before it. So nothing has to be stored: the partition's next owner runs the handler,
 * which asks again.
 */

import { SendonceError } from '@sendonce/foundation';
import type { Retention } from '../cluster/retentions.ts';
import { unscoped } from '../observe/report-scope.ts';
import type { Wait } from '../partition/waits.ts';
import { isAtFront } from '../progress/waiting.ts';
import { Condition } from '../time/condition.ts';
import type { WaitTime } from '../time/wait-times.ts';
import type { PartitionParts } from './parts.ts';
import type { PendingMessage } from './pending-message.ts';

/**
 * Resolves with true when the message may run again, and with false after a seek or revocation. An operator's skip ends the wait only if
 * `isSkippable`: a message that is already being given up would ask for the same wait again at once.
 */
export async function awaitDue(
  pending: PendingMessage,
  { untilMs, sleepMs }: WaitTime,
  { isSkippable }: { readonly isSkippable: boolean },
  deps: PartitionParts,
): Promise<boolean> {
  const { options, observer, partition, retentions } = deps;
  const { message, token } = pending;
  const { topic, offset } = message;
  const { waits } = partition.handling;
  if (token.isCancelled) return false;
  const sleep = new Condition(options.runtime);
  const woken = sleep.wait(sleepMs);
  const wait: Wait = {
    message,
    untilMs,
    isTooLong: false,
    isObsolete: () => token.isCancelled || (isSkippable && pending.isSkipped),
    wake: () => sleep.notify(),
  };
  waits.add(wait, () => partition.wait());
  report(wait, pending, deps);
  if (isAtFront(partition, message)) waits.begunAtFront++;
  pending.leaveSlot();
  // The topic's retention is fetched in the background, so that a slow broker does not delay the wait, which is then checked against it.
  void retentions.refresh(topic).then(() => {
    if (waits.at(offset) === wait && !token.isCancelled) report(wait, pending, deps);
  });
  observer.event({ type: 'message-waiting', topic, partition: message.partition, offset, untilMs });
  await woken;
  waits.end(wait);
  return pending.reenter();
}

/** Reports the message as blocked if Kafka may delete it before it is due, and otherwise as not failing. */
function report(wait: Wait, pending: PendingMessage, { options, retentions }: PartitionParts): void {
  const { topic, timestamp } = wait.message;
  const retention = retentions.of(topic);
  // A record without a timestamp is assumed to have been written just now.
  const writtenAtMs = timestamp < 0 ? options.runtime.wallClockMs() : timestamp;
  const wasTooLong = wait.isTooLong;
  wait.isTooLong = retention !== null && wait.untilMs - writtenAtMs > retention.ms;
  if (!wait.isTooLong) pending.reportWait();
  else if (!wasTooLong) pending.report(tooLongError(wait, retention!), unscoped);
}

function tooLongError({ message: { topic, offset }, untilMs }: Wait, { ms, isAssumed }: Retention): SendonceError {
  const why = isAssumed
    ? `the retention of "${topic}" cannot be read. Allow DESCRIBE_CONFIGS on that topic`
    : `"${topic}" has retention.ms=${ms}. Raise that`;
  return new SendonceError(
    `The message at offset ${offset} waits until ${new Date(untilMs).toISOString()}, and Kafka may delete it and later ones before then: ${why}, or publish a delayed event instead of waiting.`,
    { code: 'WAIT_TOO_LONG' },
  );
}
