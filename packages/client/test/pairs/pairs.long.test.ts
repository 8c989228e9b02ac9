/**
 * Plays one story (`story.ts`) for every allowed pair of options (`dimensions.ts`), and compares the outcome with the manual (`oracle.ts`).
 *
 * A service lives through failures, repeats, a rolling restart and a replay, on real Postgres and Redis and the in-memory broker. This file
 * also plays deploys that change an option, and runs the rows of `pairs.ci.test.ts` on real Kafka. The oracle checks effects, order, dead
 * letters, calls, published events, warnings and metrics.
 *
 * The seed fixes the rows and their events, but not the servers' timing.
 * To repeat one row: `PROPERTY_SEED=1 npx vitest run pairs/pairs.long -t 'pair of options.* row 12:'`.
 */
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { afterAll, beforeAll, describe } from 'vitest';
import { deployCases, pairCases, quickCases } from './plan.ts';
import { itPlays, useStories } from './suite.ts';

const seed = Number(process.env.PROPERTY_SEED ?? 1);
const servers = useStories();

describe('a service keeps the manual’s promises', () => {
  describe('with every pair of options', () => itPlays(pairCases(seed), servers));

  describe('when a deploy changes an option', () => itPlays(deployCases(seed), servers));

  describe('on real Kafka', () => {
    let kafka: KafkaCluster;
    beforeAll(async () => {
      kafka = await startKafka();
    });
    afterAll(() => kafka?.stop());
    itPlays(quickCases, () => ({ ...servers(), brokers: kafka.bootstrap }));
  });
});
