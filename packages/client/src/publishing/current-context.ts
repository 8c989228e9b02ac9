import { SendonceError } from '@sendonce/kafka-protocol/common';
import { Attempt } from '@sendonce/postgres';
import type { HandlerContext } from '../model/context.ts';

/**
 * The `publish`, `cancel` and `call` of the running handler or `sendonce.transaction`, for service code that is not given them. `null`
 * elsewhere, which includes `outside` and the function of a call. For work that outlives the transaction, all three reject. To write and
 * publish in code that also serves requests, use `sendonce.transaction`.
 *
 * ```ts
 * const receipt = await currentContext()?.call('mail', sendMail);
 * ```
 */
export function currentContext(): Pick<HandlerContext, 'publish' | 'cancel' | 'call'> | null {
  const { attempt, side, nested } = Attempt.scope();
  if (side !== 'inside' || !attempt?.context) return null;
  const { call = refuseCall } = attempt.context as HandlerContext;
  const { publish, cancel } = (nested ?? attempt).context as HandlerContext;
  return { publish, cancel, call };
}

async function refuseCall(): Promise<never> {
  throw new SendonceError(
    'call needs a running handler, since a call belongs to an event. In sendonce.transaction, publish an event and make the call in its handler. In a handler, await the work that calls.',
    { code: 'CALL_MISUSED' },
  );
}
