import { join } from 'node:path';
import { checkOutRelease } from '@sendonce/test-services/releases';
import { expect, onTestFinished, test } from 'vitest';
import { expectOneEffectEach } from '../seeds.testkit.ts';
import { holding } from './seeds.testkit.ts';

const withoutHoldKeys = 'b19a2fe1';
const seeds = Array.from({ length: 12 }, (_, index) => 100 + index);

export function testBesideMembersOf(commits: readonly string[]): void {
  test.each(commits)(
    'with holdKeys, each event has one outcome and each key stays in order beside members of %s',
    async (commit) => {
      const { tree, remove } = checkOutRelease(commit);
      onTestFinished(remove);
      const { createClient } = await import(join(tree, 'packages/client/src/index.ts'));
      const { counts } = await expectOneEffectEach(
        seeds,
        holding({ createClient, holdsKeys: commit !== withoutHoldKeys }),
      );
      expect(counts.get('faults while keys wait: rollback')).toBeGreaterThan(5);
    },
    1_200_000,
  );
}
