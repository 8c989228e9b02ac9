import type { GroupWatch } from '@sendonce/foundation';
import { createDeduplicator } from '../deduplicator.ts';
import { expectEqual } from './expect.ts';
import type { Case } from './fixture.ts';
import { uniqueName } from './messages.ts';

/**
 * The conformance cases for detecting groups in separate processes that share a namespace. They pass trivially if the store has no
 * `announce`.
 */
export const groupCases: readonly Case[] = [
  {
    name: 'groups that read a topic with one namespace detect each other for as long as both run, and a successor is not reported',
    rule: 'D1',
    async run({ environment, name }) {
      if (environment.store().announce === undefined) return;
      const watches: GroupWatch[] = [];
      const start = (groupId: string, topic: string, namespace = name) => {
        const watch = createDeduplicator({ store: environment.store(), namespace }).watchGroup!(groupId)!;
        watches.push(watch);
        return async () => (await watch.check([topic]))?.message.match(/groups (.*) both/)?.[1] ?? null;
      };
      const after = async (rounds: number, ...checks: (() => Promise<string | null>)[]) => {
        const found: (string | null)[] = [];
        // The groups take turns. If their checks raced, one could see only every second renewal of the other.
        for (let round = 0; round < rounds; round++)
          for (const [index, check] of checks.entries()) found[index] = await check();
        return found;
      };
      await after(4, start('before the rename', 'orders'));
      const billing = [start('billing', 'orders'), start('billing', 'orders')];
      const unrelated = [start('refunds', 'refunds'), start('audit', 'orders', uniqueName('audit'))];
      for (let round = 0; round < 4; round++) {
        expectEqual(await after(1, ...billing, ...unrelated), [null, null, null, null]);
      }
      const [first, second] = ['"billing"', `"it's \\"é\\"/"`];
      expectEqual(await after(5, billing[0]!, start(`it's "é"/`, 'orders'), ...unrelated), [
        `${first} and ${second}`,
        `${second} and ${first}`,
        null,
        null,
      ]);
      expectEqual(await after(5, billing[0]!), [null]);
      for (const watch of watches) watch.close();
    },
  },
];
