import { fieldOf } from '@sendonce/foundation';
import { DedupConfigError } from '../model/errors.ts';
import type { RedisClient } from './client.ts';

/**
 * Refuses a Sentinel client that does not follow a planned failover. The former primary accepts writes for about ten more seconds and
 * then discards them. No command fails meanwhile, so only Sentinel's announcement can tell the client.
 */
export function refuseBlindSentinel({ options }: RedisClient): void {
  // With a custom `Connector`, ioredis ignores `sentinels`.
  if (!fieldOf(options, 'sentinels') || fieldOf(options, 'failoverDetector') || fieldOf(options, 'Connector')) return;
  throw new DedupConfigError(
    'client: uses Sentinel without failoverDetector, so a planned failover would lose about ten seconds of idempotency keys; pass failoverDetector: true to new Redis(), with ioredis 4.28 or later',
    ['client'],
  );
}
