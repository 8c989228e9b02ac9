/** A few rows of `pairs.long.test.ts`, and the proof that its oracle notices each kind of fault. */
import { beforeAll, describe, it } from 'vitest';
import type { Observed } from './observed.ts';
import { violationsOf } from './oracle.ts';
import { quickCases } from './plan.ts';
import { playStory } from './story.ts';
import { itPlays, useStories } from './suite.ts';

const servers = useStories();

describe.concurrent('a service keeps the manual’s promises', () => itPlays(quickCases, servers));

describe.concurrent('in a story’s outcome, the oracle reports', () => {
  const given = quickCases[0]!;
  let healthy: Observed;
  beforeAll(async () => {
    healthy = await playStory(given, servers());
  });

  const repeat = <T>(items: T[], changes: Partial<T> = {}) => items.push({ ...items[0]!, ...changes });
  const change = <T extends object>(items: T[], changes: Partial<T>) =>
    items.map((each) => Object.assign(each, changes));

  it.for<[fault: string, plant: (seen: Observed) => unknown, violation: RegExp]>([
    ['a lost effect', ({ effects }) => effects.pop(), /^effects of .*: 0, not 1/],
    ['a repeated effect', ({ effects }) => repeat(effects), /^effects of .*: 2, not 1/],
    ['a conflict’s effect', ({ effects }) => change(effects, { amount: -1 }), /^effects of conflicts/],
    ['reordered effects', ({ effects }) => effects.reverse(), /^order/],
    ['a wrong source topic', ({ runs }) => repeat(runs, { sourceTopic: 'billing.retry-1' }), /^sourceTopic/],
    ['an early retry', ({ runs }) => repeat(runs, { topic: 'billing.retry-2', ageMs: 599 }), /^early retry/],
    ['a lost dead letter', ({ deadLetters }) => deadLetters.pop(), /^dead-lettered records/],
    ['a repeated dead letter', ({ deadLetters }) => repeat(deadLetters), /^dead letters/],
    ['a wrong origin', ({ deadLetters }) => change(deadLetters, { topic: 'orders' }), /^parked-topic/],
    ['a wrong error code', ({ deadLetters }) => change(deadLetters, { code: 'REFUSED' }), /^parked-error-code/],
    ['an attempt too many', ({ deadLetters }) => change(deadLetters, { attempts: 4 }), /^parked-attempts/],
    ['a secret in a dead letter', ({ deadLetters }) => change(deadLetters, { error: 'secret' }), /^unredacted dead/],
    ['a repeated request', ({ calls }) => repeat(calls), /^calls of/],
    ['a changed call key', ({ calls }) => repeat(calls, { idempotencyKey: 'new' }), /^call keys/],
    ['a shared call key', ({ calls }) => change(calls, { idempotencyKey: 'same' }), /^shared call key/],
    ['a lost follow-up', ({ followUps }) => followUps.pop(), /^follow-ups of/],
    ['a changed follow-up key', ({ followUps }) => repeat(followUps, { idempotencyKey: 'new' }), /^follow-up keys/],
    ['a cancelled follow-up', ({ followUps }) => repeat(followUps, { name: 'cancelled' }), /^cancelled events/],
    ['a failed cancel', ({ cancels }) => repeat(cancels, { wasPending: false }), /^cancels that/],
    ['a secret in the log', ({ logs }) => repeat(logs, { message: 'secret' }), /^unredacted log/],
    ['a false warning', ({ logs }) => repeat(logs, { level: 'warn', code: 'SENDONCE_POSITION_KEY' }), /^warning/],
    ['a stale health reason', ({ health }) => repeat(health, { reasons: ['blocked'] }), /^health/],
    ['a false duplicate', ({ duplicates }) => repeat(duplicates, { position: 'new' }), /^duplicate records/],
    ['a duplicate that counts twice', ({ duplicates }) => repeat(duplicates), /^reports of duplicates/],
    ['a lost partition', ({ hooks }) => hooks.push('partitions-lost'), /^hook partitions-lost/],
    ['a wrong metric', ({ counters }) => Object.assign(counters, { retries: 0 }), /^metric retries/],
    ['a span that never ends', ({ openSpans }) => openSpans.push('process orders'), /^open span/],
  ])('%s', ([, plant, violation], { expect }) => {
    const seen: Observed = JSON.parse(JSON.stringify(healthy));
    expect(violationsOf(given, seen)).not.toContainEqual(expect.stringMatching(violation));
    plant(seen);
    expect(violationsOf(given, seen)).toContainEqual(expect.stringMatching(violation));
  });
});
