import { expect, it } from 'vitest';
import { type Evidence, outcomeOf } from './outcome.ts';

it('of two replays with the same time, the one at the later offset is a duplicate of the other', () => {
  const time = '2027-01-06T06:40:22.916Z';
  const replayAt = (offset: string) => ({ position: { topic: 'payouts', partition: 5, offset }, key: null, time });
  const [first, second] = [replayAt('63'), replayAt('64')];
  const key = Buffer.from('payouts//p-220');
  const outcome = outcomeOf({
    ...{ record: second, replays: [first], records: [first, second], group: 'payouts', members: 1, moves: [] },
    keys: [key],
    rows: [{ key, groups: ['payouts'], position: first.position, time: first.time }],
    progressAt: () => ({ committed: 65 }),
  } as unknown as Evidence);
  expect(outcome).toMatchObject({ state: 'duplicate', position: first.position });
});
