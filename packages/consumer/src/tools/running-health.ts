import { SendonceError } from '@sendonce/kafka-protocol/common';
import type { ConsumerHealth } from '../health.ts';

/**
 * The health of a tool's own consumer.
 * @throws {SendonceError} if it has closed itself after an internal error, since the tool would wait for ever.
 */
export function runningHealth(consumer: { health(): ConsumerHealth }): ConsumerHealth {
  const health = consumer.health();
  if (health.state === 'closed')
    throw new SendonceError(health.reason ?? 'The consumer has closed.', { code: 'INTERNAL' });
  return health;
}
