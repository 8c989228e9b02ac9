import { DeadLetterTopic, type Resolutions } from '@sendonce/consumer/operations';
import { platformRuntime, SendonceError } from '@sendonce/foundation';
import type { Cluster } from './cluster.ts';

/**
 * Which dead letters of a topic are replayed or discarded.
 * @throws {SendonceError} if that cannot be known.
 */
export async function resolutionsOf({ transport, timeoutMs }: Cluster, topic: string): Promise<Resolutions> {
  const deadlineMs = performance.now() + timeoutMs;
  const onRetry = (error: unknown): void => {
    if (performance.now() > deadlineMs) throw error;
  };
  const deadLetters = new DeadLetterTopic({ transport, runtime: platformRuntime, onRetry }, topic);
  const resolutions = await deadLetters.resolutions();
  if (deadLetters.gap !== null) throw new SendonceError(deadLetters.gap, { code: 'TOPIC_UNKNOWN' });
  return resolutions;
}
