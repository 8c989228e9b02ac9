// See rule H5 (rebalances).
/**
 * Keeps a member in its group while the responses to its heartbeats are queued behind fetch responses.
 *
 * If a link slows down, a tunnel may need minutes for the responses that it has taken, even those of connections that were reset. One
 * heartbeat at a time would cost the partitions: it times out, and no new connection gets through its handshake. But requests still reach
 * the coordinator. So while `Congestion` explains the silence:
 *
 * 1. Further heartbeats follow the pending one on its connection, which does not time out.
 * 2. They prove nothing to the member. It stops starting messages after the session timeout, as it does in any silence.
 * 3. The late response confirms the membership only for the time at which its request was sent.
 *
 * The checks for a lost response and for a moved coordinator go on meanwhile. A rebalance needs responses, so it can still expel the member.
 */

import type { Runtime } from '@sendonce/foundation';
import type { Congestion } from '../cluster/congestion.ts';
import type { TopicPartition } from '../model/topic-partition.ts';
import type { Membership } from './membership.ts';

/** A member that has received nothing for this long may never do so again, and should leave its partitions to others. */
const longestMs = 600_000;
/** The first further heartbeat must be sent before the pending one times out, whatever `heartbeatIntervalMs` is. */
const firstAfterMaxMs = 10_000;
/**
 * The others follow only three times in a session timeout. The coordinator itself may be slow, and would fall ever further behind heartbeats
 * that arrive faster than it serves them. With the consumer protocol the brokers set that timeout, to 45 seconds by default.
 */
const gapMaxMs = 15_000;

interface Dependencies {
  readonly runtime: Runtime;
  readonly heartbeatIntervalMs: number;
  readonly sessionTimeoutMs: number;
  readonly membership: Membership;
  readonly assigned: { readonly list: readonly TopicPartition[] };
  readonly congestion: Congestion;
}

export class KeepAlive {
  readonly #deps: Dependencies;
  /** When the last heartbeat that got a response was sent. Whatever was queued then has arrived. */
  #clearAtMs: number;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#clearAtMs = deps.runtime.monotonicMs();
  }

  /** Sends a heartbeat. Resolves with whether the member must rejoin, and with the time for which the membership is confirmed. */
  async heartbeat(): Promise<{ readonly mustRejoin: boolean; readonly confirmedAtMs: number }> {
    const { assigned, congestion, heartbeatIntervalMs, membership, runtime, sessionTimeoutMs } = this.#deps;
    const intervalMs = Math.min(heartbeatIntervalMs, firstAfterMaxMs);
    const gapMs = Math.min(sessionTimeoutMs / 3, gapMaxMs);
    const sentAtMs = runtime.monotonicMs();
    const isDelayed = (): boolean =>
      runtime.monotonicMs() - this.#clearAtMs < longestMs && congestion.mayDelay(sentAtMs, this.#clearAtMs);
    let wasDelayed = false;
    const repeat = (): void => {
      const isDue = membership.current.state === 'stable' && isDelayed();
      timer = runtime.schedule(isDue ? gapMs : intervalMs, repeat);
      if (!isDue) return;
      wasDelayed = true;
      void membership.current.keepAlive(assigned.list, isDelayed);
    };
    let timer = runtime.schedule(intervalMs, repeat);
    try {
      const mustRejoin = await membership.heartbeat(assigned.list);
      this.#clearAtMs = sentAtMs;
      return { mustRejoin, confirmedAtMs: wasDelayed ? sentAtMs : runtime.monotonicMs() };
    } finally {
      runtime.cancel(timer);
    }
  }
}
