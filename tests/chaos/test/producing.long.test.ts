import type { KafkaBehindProxy } from '@sendonce/test-services';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { clients } from '../clients/index.ts';
import { runChaos, startChaosCluster } from '../run.ts';
import { expectExactlyOnce } from './producing.testkit.ts';

const seed = Math.floor(Math.random() * 1_000_000);

test('a minute of faults, with a fixed seed', () => expectExactlyOnce(20_261, 1), 600_000);

test(`five minutes of faults, with a fresh seed (${seed})`, () => expectExactlyOnce(seed, 5), 600_000);

describe('other people’s clients can be compared', () => {
  let cluster: KafkaBehindProxy;
  beforeAll(async () => {
    cluster = await startChaosCluster();
  }, 180_000);
  afterAll(() => cluster?.stop());

  test.each(Object.keys(clients).filter((name) => name !== 'sendonce'))(
    '%s sends, and is audited',
    async (client) => {
      const options = { client, seed, minutes: 0.1, rate: 100, requestTimeoutMs: 5_000, connectsFirst: true };
      const { audit } = await runChaos(cluster, options);
      expect(audit.sent).toBeGreaterThan(500);
      expect(audit.acknowledged).toBeGreaterThan(0);
    },
    400_000,
  );
});
