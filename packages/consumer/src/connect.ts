import type { Runtime } from '@sendonce/kafka-protocol/common';
import { type ProtocolTransport, StartAttempts } from '@sendonce/kafka-protocol/transport';
import type { Observer } from './observe/observer.ts';
import { Condition } from './time/condition.ts';

const backoff = { retryBackoffMs: 100, retryBackoffMaxMs: 1_000 };

/** @throws {TransportError} */
export async function connect(
  transport: ProtocolTransport,
  waitForBrokersMs: number,
  runtime: Runtime,
  observer: Observer,
): Promise<void> {
  const attempts = new StartAttempts({ who: 'The consumer', waitForBrokersMs, backoff }, runtime);
  while (true) {
    try {
      return await transport.connect();
    } catch (error) {
      const { pauseMs, warning } = attempts.after(error);
      if (warning !== null) observer.warn(warning, 'SENDONCE_WAITING_FOR_BROKERS', { err: error });
      await new Condition(runtime).wait(pauseMs);
    }
  }
}
