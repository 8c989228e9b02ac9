import { context } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import { afterAll, beforeAll, it, vi } from 'vitest';
import { type Case, titleOf } from './dimensions.ts';
import { violationsOf } from './oracle.ts';
import { playStory } from './story.ts';
import type { Servers } from './world.ts';

/** Prepares a test file for stories. The result returns its servers once they have started. */
export function useStories(): () => Servers {
  // A story mostly waits. Its own time limits end it first, and say what it has waited for.
  vi.setConfig({ maxConcurrency: 6, testTimeout: 300_000 });
  const resources = new AsyncDisposableStack();
  let servers: Servers;
  beforeAll(async () => {
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    const postgres = resources.use(await startPostgres({ own: true, settings: { max_connections: '200' } }));
    const redis = resources.use(await startRedis({ own: true }));
    servers = { postgresUrl: postgres.url, redisUrl: redis.url };
  });
  afterAll(() => resources.disposeAsync());
  return () => servers;
}

/** Adds a test for each case. */
export function itPlays(cases: readonly Case[], servers: () => Servers): void {
  for (const [index, given] of cases.entries()) {
    it.concurrent(`row ${index}: ${titleOf(given)}`, async ({ expect }) => {
      const violations = violationsOf(given, await playStory(given, servers()));
      expect(violations, violations[0]).toEqual([]);
    });
  }
}
