import { fieldOf } from '@sendonce/foundation';
import type { RedisClient } from './client.ts';

/**
 * Returns a warning for a Sentinel client that does not follow a planned failover, or `null`. The former primary accepts writes for about
 * ten more seconds and then discards them. No command fails meanwhile, so only Sentinel's announcement can tell the client.
 */
export function sentinelWarning({ options }: RedisClient): string | null {
  // With a custom `Connector`, ioredis ignores `sentinels`.
  if (!fieldOf(options, 'sentinels') || fieldOf(options, 'failoverDetector') || fieldOf(options, 'Connector'))
    return null;
  return 'The Redis client uses Sentinel without failoverDetector. After a planned failover it writes to the former primary for about ten seconds. Those keys are lost, and their duplicates are processed again. Set failoverDetector: true.';
}
