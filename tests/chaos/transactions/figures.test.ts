import { expect, test } from 'vitest';
import { type ReportedTransaction, transactionFigures } from './figures.ts';

const reported = (id: number, outcome: ReportedTransaction['outcome'], end: 'commit' | 'abort' = 'commit') => ({
  id,
  partitions: [0, 1],
  end,
  outcome,
});
const seen = (partition: number, offset: number, value: string) => ({ partition, offset: BigInt(offset), value });

test('each violated transaction guarantee is counted separately', () => {
  const all = [
    reported(1, 'committed'),
    reported(2, 'aborted', 'abort'),
    reported(3, 'unknown'),
    reported(4, null),
    reported(5, 'committed'),
    reported(6, 'aborted'),
  ];
  const well = [seen(0, 0, '1:0'), seen(1, 0, '1:1'), seen(0, 9, '5:0'), seen(1, 9, '5:1')];
  const kept = { committed: 2, aborted: 2, unknown: 1, pending: 1 };
  const none = { lost: 0, abortedSeen: 0, inPart: 0, repeated: 0, disorder: 0 };
  expect(transactionFigures(all, well)).toEqual({ ...kept, ...none });
  expect(transactionFigures(all, well.slice(2))).toEqual({ ...kept, ...none, lost: 1 });
  expect(transactionFigures(all, [...well, seen(0, 5, '3:0')])).toEqual({ ...kept, ...none, inPart: 1 });
  const aborted = [seen(0, 5, '2:0'), seen(1, 5, '2:1')];
  expect(transactionFigures(all, [...well, ...aborted])).toEqual({ ...kept, ...none, abortedSeen: 1 });
  expect(transactionFigures(all, [...well, seen(0, 10, '5:0')])).toEqual({ ...kept, ...none, repeated: 1 });
  const turned = [seen(0, 7, '1:0'), seen(1, 0, '1:1'), seen(0, 3, '5:0'), seen(1, 9, '5:1')];
  expect(transactionFigures(all, turned)).toEqual({ ...kept, ...none, disorder: 1 });
});
