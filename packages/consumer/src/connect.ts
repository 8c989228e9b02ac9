import { isKafkaOutage } from '@sendonce/foundation';
import { type ProtocolTransport, StartAttempts } from '@sendonce/kafka-protocol/transport';
import type { RetryTopic } from './model/retry-topic.ts';
import type { Observer } from './observe/observer.ts';
import type { ResolvedOptions } from './options.ts';
import type { Origin } from './store/neighbours.ts';
import { Condition } from './time/condition.ts';

export interface StartOptions extends Origin {
  /** Whether the consumer starts even if no broker is reachable. Once started, it retries every request, and reports the outage itself. */
  readonly startsDuringOutage?: boolean;
  /** With `startsDuringOutage`, this connects the transport, and may report an outage before the transport does. The attempt to connect goes on. */
  readonly connectBriefly?: (transport: ProtocolTransport) => Promise<void>;
  /** Runs after the attempt to connect. It returns the retry topics that the consumer must read although its policy no longer writes there. */
  readonly prepare?: (isConnected: boolean) => Promise<readonly RetryTopic[]>;
  /** Called when the consumer begins to close. */
  readonly onClosing?: () => void;
}

const backoff = { retryBackoffMs: 100, retryBackoffMaxMs: 1_000 };

/**
 * Connects the transport, and retries for `waitForBrokersMs` while no broker is reachable. Resolves to `false` if the consumer starts
 * during an outage.
 * @throws {TransportError}
 */
export async function connect(
  { transport, waitForBrokersMs, runtime }: ResolvedOptions,
  { startsDuringOutage = false, connectBriefly }: StartOptions,
  observer: Observer,
): Promise<boolean> {
  const attempts = new StartAttempts({ who: 'The consumer', waitForBrokersMs, backoff }, runtime);
  while (true) {
    try {
      await (startsDuringOutage && connectBriefly ? connectBriefly(transport) : transport.connect());
      return true;
    } catch (error) {
      if (startsDuringOutage && isKafkaOutage(error)) return false;
      const { pauseMs, warning } = attempts.after(error);
      if (warning !== null) observer.warn(warning, 'SENDONCE_WAITING_FOR_BROKERS', { err: error });
      await new Condition(runtime).wait(pauseMs);
    }
  }
}

/** Runs `prepare`, and returns the options with the retry topics that it has found. */
export async function prepared(
  options: ResolvedOptions,
  { prepare }: StartOptions,
  isConnected: boolean,
): Promise<ResolvedOptions> {
  const former = (await prepare?.(isConnected)) ?? [];
  if (former.length === 0) return options;
  const topics = [...options.topics, ...former.map(({ topic }) => topic)];
  return { ...options, topics, delays: [...options.delays, ...former] };
}
