import { expect, expectTypeOf, test } from 'vitest';
import * as api from '../index.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

test('the deprecated functions are aliases, and a policy of a release has no new outcome', () => {
  expect(api.retryThenPark).toBe(api.retryThenDeadLetter);
  expect(api.delayThenPark).toBe(api.retryTopicsThenDeadLetter);
  expect(api.returnParked).toBe(api.replayDeadLetters);
  type Outcome = Awaited<ReturnType<api.FailurePolicy>>['outcome'];
  expectTypeOf<Outcome>().toEqualTypeOf<'retry' | 'delayed' | 'parked' | 'skipped'>();
  type Released = api.FailurePolicy | undefined;
  expectTypeOf<api.ConsumerOptions['onFailure']>().toEqualTypeOf<Released>();
  expectTypeOf<Parameters<typeof api.createConsumer>[0]['onFailure']>().toEqualTypeOf<Released>();
});

test.each(['continue', 'go-on'] as const)(
  'with onRemovedMessages %s, a policy may return dead-lettered, and ongoing errors name their source',
  async (onRemovedMessages) => {
    const group = new SimulatedGroup(1);
    const onFailure: api.FailurePolicy<api.FailureAction> = ({ attempt }) =>
      attempt === 1 ? { outcome: 'retry' } : { outcome: 'dead-lettered' };
    await group.play(async () => {
      await group.send(['one']);
      await group.consume({ onRemovedMessages, onFailure, handle: () => Promise.reject(new Error('no')) });
      await group.until(() => group.committed() === 1);
    });
    expect(group.eventsOf('message-parked')).toMatchObject([{ attempts: 2 }]);
    const place = 'partition payments-0';
    const ended = group.eventsOf('trouble-ended');
    expect([...group.eventsOf('trouble'), ...ended].map(({ source }) => source)).toEqual([place, place]);
    expect(ended).toEqual([{ type: 'trouble-ended', place, lastedMs: expect.any(Number) }]);
  },
);
