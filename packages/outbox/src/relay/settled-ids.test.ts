import { expect, it } from 'vitest';
import { SettledIds } from './settled-ids.ts';

it('advances past ids only when the transactions that may hold them have ended, also if others always follow', () => {
  const settled = new SettledIds();
  const after = (lastId: number, ...transactions: string[]): number => {
    settled.observe({ lastId, transactions });
    return settled.upTo;
  };
  expect([after(3), after(5, 'a'), after(8, 'a', 'b'), after(9, 'b', 'c'), after(12, 'd'), after(12)]).toEqual([
    3, 3, 3, 5, 9, 12,
  ]);
});
