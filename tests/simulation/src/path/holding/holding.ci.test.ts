/**
 * One group with `holdKeys` gets orders that succeed, fail until they are fixed or skipped, are invalid, or kill their process. Its
 * members are deployed, killed, frozen and rolled back, its keys expire, and its database fails over. The audit requires:
 *
 * - One effect, dead letter or skip for each order, one charge at most, and each key's effects in order.
 * - The other keys' orders finish while keys wait.
 * - No repeat, except those that docs/guide/guarantees.md lists. `audit.ts` excuses each only after its own kind of fault.
 *
 * Some seeds end with an outage of all keys, whose requests, catch-up time and reported lag `outage.ts` checks.
 *
 * The eight seeds must catch each bug in `broken-holdings.ts`.
 */
import { expect, test } from 'vitest';
import { expectOneEffectEach } from '../seeds.testkit.ts';
import { auditHolding, type Disruption, type Order, type Outcome, stalled } from './audit.ts';
import { holding, quickSeeds } from './seeds.testkit.ts';

test('with holdKeys, each event has one outcome and each key stays in order, through deploys, crashes and failovers', async () => {
  const { counts } = await expectOneEffectEach(quickSeeds, holding());
  const faults = ['deploy', 'scale', 'freeze', 'failover', 'failover and crash', 'failover between owners', 'expiry'];
  expect([...counts.keys()]).toEqual(
    expect.arrayContaining([
      ...faults.map((fault) => `faults while keys wait: ${fault}`),
      ...['poison', 'fatal'].map((course) => `skips of ${course} orders`),
      ...[1, 3].map((concurrency) => `members with holdKeys, concurrency ${concurrency}`),
      ...['calls: recorded', 'expired keys', 'effects lost in failovers', 'orders: invalid'],
      ...['orders that were blamed for crashes', 'outages of all keys', 'kills during an outage', 'lags compared'],
    ]),
  );
}, 900_000);

const order = (name: string, more: Partial<Order> = {}): Order => ({
  ...{ name, account: name[0]!, partition: 0, offset: 0, course: 'good', isSkipped: false, isExpired: false },
  ...more,
});
const outcome = (name: string, kind: Outcome['kind'], atMs = 0): Outcome => ({ order: name, kind, atMs });

test('the audit reports lost, reordered, unexpected and stalled orders', () => {
  const evidence = {
    orders: ['a1', 'a2', 'b1', 'b2', 'c1', 'd1'].map((name) => order(name)),
    outcomes: [outcome('a2', 'effect'), outcome('a1', 'effect'), outcome('d1', 'dead letter')],
    disruptions: [],
  };
  expect(auditHolding(evidence)).toEqual([
    ...['b1', 'b2', 'c1'].map((name) => `lost: ${name}`),
    'unexpected dead letter: d1',
    'reordered: a1 after a2',
  ]);
  expect(stalled(evidence, ({ name }) => name === 'b1')).toEqual([order('c1')]);
});

test.each([
  [null, ['repeated effect: b', 'repeated dead letter: c', 'effect after a skip: d']],
  ['crash', ['repeated effect: b', 'effect after a skip: d']],
  ['failover', ['effect after a skip: d']],
  ['rollback', []],
] as const)('the audit excuses only some repeats after a disruption of kind %s', (kind, findings) => {
  const twice = (name: string, first: Outcome['kind'], second = first) => [
    outcome(name, first),
    outcome(name, second, 60_000),
  ];
  const disruptions: Disruption[] = kind === null ? [] : [{ kind, fromMs: 500, toMs: 500 }];
  const orders = [
    order('a'),
    order('b', { isExpired: true }),
    order('c', { course: 'invalid' }),
    order('d', { isSkipped: true }),
  ];
  const outcomes = [
    twice('a', 'effect'),
    twice('b', 'effect'),
    twice('c', 'dead letter'),
    twice('d', 'skip', 'effect'),
  ];
  expect(auditHolding({ orders, outcomes: outcomes.flat(), disruptions })).toEqual(['repeated effect: a', ...findings]);
});
