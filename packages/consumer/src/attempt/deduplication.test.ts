import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { describe, expect, test } from 'vitest';
import { type ConsumerMessage, type MessageContext, type MessageDeduplicator, UnprocessableError } from '../index.ts';
import { type RunHandler, startHosted } from '../internal.ts';
import { breakableStore } from '../testkit/breakable-store.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** Consumes one event for each of the idempotency keys, until all offsets are committed. */
async function consume(keys: readonly string[], handle: (message: ConsumerMessage) => unknown): Promise<void> {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    for (const key of keys) await group.send([key], 0, { headers: { 'idempotency-key': key } });
    await group.consume({ dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }), handle });
    await group.until(() => group.committed() === keys.length);
  }, 20_000);
}

test('H1: the handler does not get an event whose idempotency key is stored', async () => {
  const handled: string[] = [];
  await consume(['a', 'a', 'b'], ({ value }) => handled.push(String(value)));
  expect(handled).toEqual(['a', 'b']);
});

test('D2: an event that the deduplicator reports as failed is retried before the next one', async () => {
  const handled: string[] = [];
  await consume(['a', 'b'], ({ value }) => {
    if (handled.push(String(value)) === 1) throw new Error('declined');
  });
  expect(handled).toEqual(['a', 'a', 'b']);
});

type Options = Parameters<SimulatedGroup['consume']>[0];
type Handle = (message: ConsumerMessage<unknown>, context: MessageContext) => unknown;
type Form = 'handle' | 'handleBatch';

const quiet = { info() {}, warn() {} };
const dedupOn = (store = memoryStore(), options: object = {}) =>
  createDeduplicator({ store, namespace: 'ledger', onInProgress: 'report', logger: quiet, ...options });

/** A partition of payments, whose idempotency key is their first letter. Its consumer skips whatever reaches the failure policy. */
class Ledger extends SimulatedGroup {
  /** The payments for which the handler has returned. */
  readonly effects: string[] = [];
  readonly skipped: { readonly offset: bigint; readonly error: unknown }[] = [];

  constructor() {
    super(1);
  }

  async start(payments: string, form: Form, options: Options, before: Handle = () => {}) {
    for (const value of payments.split(' ')) {
      const headers = value === 'keyless' ? {} : { 'idempotency-key': value[0]! };
      await this.send([value], 0, { key: value, headers });
    }
    const handle = async (given: ConsumerMessage | ConsumerMessage[], context: MessageContext): Promise<void> => {
      const messages = [given].flat();
      for (const message of messages) await before(message, context);
      this.effects.push(...messages.map(({ value }) => String(value)));
    };
    const consumer = await this.consume({
      [form]: handle,
      onFailure: ({ message: { offset }, error }) => {
        this.skipped.push({ offset, error });
        return { outcome: 'skipped' };
      },
      ...options,
    });
    await this.pause(20_000);
    return consumer;
  }

  get duplicates(): bigint[] {
    return this.eventsOf('message-duplicate').map(({ offset }) => offset);
  }
}

/** Begins to process a payment as another consumer would. Resolves with the function that ends its handler. */
async function holdElsewhere(store: ReturnType<typeof memoryStore>, value: string) {
  const [started, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<boolean>()];
  const message = { topic: 'payments', key: value, value, headers: { 'idempotency-key': value } };
  const processing = dedupOn(store).process(message, async () => {
    started.resolve();
    if (!(await ended.promise)) throw new Error('declined');
  });
  await started.promise;
  return (succeeds: boolean) => {
    ended.resolve(succeeds);
    return processing;
  };
}

/** A deduplicator without a store, which runs the handler with `claim` once `admit` has resolved for the first message. */
function admitting(claim: object, admit = (_: ConsumerMessage): unknown => null): MessageDeduplicator<object, object> {
  const run = async (first: ConsumerMessage, handler: () => unknown) => {
    try {
      await admit(first);
      await handler();
      return { status: 'processed' } as const;
    } catch (error) {
      return { status: 'failed', reason: 'handler', error } as const;
    }
  };
  return {
    process: (message, handler) => run(message, () => handler(message, claim)),
    async processBatch(messages, handler) {
      const outcome = await run(messages[0]!, () => handler(messages, claim));
      return messages.map(() => outcome);
    },
  };
}

describe.each<Form>(['handle', 'handleBatch'])('with %s', (form) => {
  test.each([
    ['a', 'fails', 0, 'abc', []],
    ['b', 'fails', 1, 'abc', []],
    ['c', 'fails', 2, 'abc', []],
    ['b', 'succeeds', 1, 'ac', [1n]],
  ])('D2: the offset stays at event %s while another consumer holds its key, and then %s', async (...row) => {
    const [held, ending, offset, effects, duplicates] = row;
    const ledger = new Ledger();
    await ledger.play(async () => {
      const store = memoryStore();
      const end = await holdElsewhere(store, held);
      await ledger.start('a b c', form, { dedup: dedupOn(store) });
      expect([ledger.committed(), ledger.effects.includes(held)]).toEqual([offset, false]);
      await end(ending === 'succeeds');
      await ledger.pause(20_000);
    });
    expect([ledger.effects.toSorted().join(''), ledger.committed(), ledger.skipped]).toEqual([effects, 3, []]);
    expect(ledger.duplicates).toEqual(duplicates);
  });

  test.each(['the store is unavailable', 'the key function is misconfigured'])(
    'D6: while %s, events wait, and do not reach the failure policy',
    async (problem) => {
      const ledger = new Ledger();
      await ledger.play(async () => {
        const { breakable, state } = breakableStore();
        state.isAway = true;
        const key = ({ value }: ConsumerMessage) => (state.isAway ? Promise.resolve(value) : value);
        const dedup = problem.includes('store') ? dedupOn(breakable) : dedupOn(memoryStore(), { key });
        await ledger.start('a b', form, { dedup });
        expect([ledger.effects, ledger.committed()]).toEqual([[], 0]);
        state.isAway = false;
        await ledger.pause(20_000);
      });
      expect([ledger.effects, ledger.committed(), ledger.skipped]).toEqual([['a', 'b'], 2, []]);
    },
  );

  test.each([
    ['a2', 'CONFLICT'],
    ['keyless', 'MISSING_KEY'],
  ])('H4: the event %s reaches the failure policy as unprocessable, with the code %s', async (payment, code) => {
    const ledger = new Ledger();
    await ledger.play(async () => void (await ledger.start(`a ${payment} a b`, form, { dedup: dedupOn() })));
    expect(ledger.skipped).toEqual([{ offset: 1n, error: expect.any(UnprocessableError) }]);
    expect(ledger.skipped[0]!.error).toMatchObject({ code, cause: { code } });
    expect([ledger.effects, ledger.duplicates, ledger.committed()]).toEqual([['a', 'b'], [2n], 4]);
    expect(ledger.eventsOf('message-duplicate')).toMatchObject([{ partition: 0, first: { offset: 0n } }]);
  });

  test.each(['a', 'b', 'c'])('D7: the failure policy gets the handler’s own error, for event %s only', async (bad) => {
    const ledger = new Ledger();
    const error = new Error('declined');
    const decline: Handle = ({ value }) => ledger.pause(10).then(() => String(value) === bad && Promise.reject(error));
    await ledger.play(async () => void (await ledger.start('a b c', form, { dedup: dedupOn() }, decline)));
    expect(ledger.skipped.map(({ offset }) => offset)).toEqual([BigInt('abc'.indexOf(bad))]);
    expect(ledger.skipped[0]!.error).toBe(error);
    expect([ledger.effects.join(''), ledger.duplicates, ledger.committed()]).toEqual(['abc'.replace(bad, ''), [], 3]);
  });

  test('D4: an event whose lease was taken over does not count as handled', async () => {
    const ledger = new Ledger();
    const { breakable } = breakableStore();
    const store = { ...breakable, complete: async (_: string, leases: readonly unknown[]) => leases.map(() => false) };
    const onFailure = () => ({ outcome: 'retry' }) as const;
    await ledger.play(async () => void (await ledger.start('a', form, { dedup: dedupOn(store), onFailure })));
    expect(ledger.committed()).toBe(0);
  });

  test('what a key function assigns to a message changes neither the offset nor what the failure policy gets', async () => {
    const ledger = new Ledger();
    const key = (message: ConsumerMessage) => Object.assign(message, { offset: 50n }).value;
    const decline: Handle = ({ value }) => String(value) === 'a' && Promise.reject(new Error('declined'));
    const dedup = dedupOn(memoryStore(), { key });
    await ledger.play(async () => void (await ledger.start('a b', form, { dedup }, decline)));
    expect([ledger.skipped.map(({ offset }) => offset), ledger.committed()]).toEqual([[0n], 2]);
  });

  describe.each([
    ['a transaction', () => ({ client: 'sql' })],
    ['a lease', () => ({ client: 'sql', signal: new AbortController().signal })],
  ])('under %s', (_, claimOf) => {
    test('H2: the handler gets the claim, and its offset is committed only after it has returned', async () => {
      const ledger = new Ledger();
      const seen: unknown[] = [];
      await ledger.play(async () => {
        const work: Handle = (_, context) => seen.push(Reflect.get(context, 'client')) && ledger.pause(100_000);
        const consumer = await ledger.start('a', form, { dedup: admitting(claimOf()) }, work);
        await ledger.pause(60_000);
        expect([seen, ledger.committed(), consumer.health().standstill?.cause]).toEqual([['sql'], 0, 'handler']);
        await ledger.pause(40_000);
        expect([ledger.effects, ledger.committed()]).toEqual([['a'], 1]);
      });
    });

    test('the handler is signalled when its partition is revoked', async () => {
      const ledger = new Ledger();
      await ledger.play(async () => {
        const signals: AbortSignal[] = [];
        const work: Handle = (_, { signal }) => signals.push(signal) && ledger.pause(25_000);
        const consumer = await ledger.start('a', form, { dedup: admitting(claimOf()) }, work);
        await consumer.close();
        expect(signals).toMatchObject([{ reason: { code: 'PARTITION_REVOKED' } }]);
      });
    });

    test('an event whose claim succeeds only after its partition was revoked is left to the next owner', async () => {
      const ledger = new Ledger();
      await ledger.play(async () => {
        const consumer = await ledger.start('a', form, { dedup: admitting(claimOf(), () => ledger.pause(25_000)) });
        await consumer.close();
        await ledger.pause(10_000);
      });
      expect([ledger.effects, ledger.committed(), ledger.skipped]).toEqual([[], 0, []]);
    });

    test('the handler can read the group’s metadata, to commit offsets in a Kafka transaction', async () => {
      const ledger = new Ledger();
      const groups: string[] = [];
      const work: Handle = (_, { group }) => groups.push(group.groupId);
      await ledger.play(async () => void (await ledger.start('a', form, { dedup: admitting(claimOf()) }, work)));
      expect(groups).toEqual(['ledger']);
    });
  });

  test('D4: the handler is signalled when its lease is lost', async () => {
    const ledger = new Ledger();
    const lease = new AbortController();
    const reasons: unknown[] = [];
    const work: Handle = (_, { signal }) => {
      lease.abort('taken over');
      reasons.push(signal.reason);
    };
    const dedup = admitting({ signal: lease.signal });
    await ledger.play(async () => void (await ledger.start('a', form, { dedup }, work)));
    expect(reasons).toEqual(['taken over']);
  });

  test('a wait for the store is reported as such, also after a handler has run', async () => {
    const ledger = new Ledger();
    await ledger.play(async () => {
      const dedup = admitting({}, ({ offset }) => offset === 1n && ledger.pause(100_000));
      const consumer = await ledger.start('a b', form, { dedup, maxBatchMessages: form === 'handle' ? undefined : 1 });
      await ledger.pause(60_000);
      expect(consumer.health().standstill?.cause).toBe('dedup-store');
    });
  });

  test('D1: a second group that skips events because it shares the namespace is reported within 15 seconds', async () => {
    const ledger = new Ledger();
    await ledger.play(async () => {
      const store = memoryStore();
      await ledger.start('a', form, { dedup: dedupOn(store) });
      const second = await ledger.consume({
        groupId: 'mailer',
        from: new Date(0),
        dedup: dedupOn(store),
        [form]: () => {},
      });
      await second.ready();
      await ledger.pause(15_100);
      expect(second.health().blocked).toMatchObject([{ name: 'the deduplication namespace' }]);
    });
  });
});

test.each([
  ['a transaction is left to the next owner', {}, [], 0],
  [
    'a lease still runs, since the store would report it as possibly repeated',
    { signal: new AbortController().signal },
    ['a', 'b'],
    2,
  ],
])('after a revocation, a batch that has waited for %s', async (_, claim, effects, offset) => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    const consumer = await ledger.start('a b', 'handleBatch', { dedup: admitting(claim, () => ledger.pause(25_000)) });
    await consumer.close();
  });
  expect([ledger.effects, ledger.committed()]).toEqual([effects, offset]);
});

test.each(['a', 'b', 'c'])(
  'H3: event %s, which has failed alone in its batch, is not run again to find it',
  async (bad) => {
    const ledger = new Ledger();
    let runs = 0;
    const decline: Handle = ({ value }) => String(value) === bad && ++runs && Promise.reject(new Error('declined'));
    const store = memoryStore();
    await ledger.play(async () => {
      for (const other of 'abc'.replace(bad, '')) await (await holdElsewhere(store, other))(true);
      await ledger.start('a b c', 'handleBatch', { dedup: dedupOn(store) }, decline);
    });
    expect([runs, ledger.skipped.map(({ offset }) => offset)]).toEqual([1, [BigInt('abc'.indexOf(bad))]]);
  },
);

test('D2: an event whose key is held does not share the fate of an unprocessable event in its batch', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    const store = memoryStore();
    const end = await holdElsewhere(store, 'b');
    await ledger.start('keyless a b', 'handleBatch', { dedup: dedupOn(store) });
    expect([ledger.skipped, ledger.committed()]).toMatchObject([[{ offset: 0n, error: { code: 'MISSING_KEY' } }], 2]);
    await end(false);
    await ledger.pause(20_000);
  });
  expect([ledger.effects, ledger.skipped.length, ledger.committed()]).toEqual([['a', 'b'], 1, 3]);
});

test('a batch’s finished events are not claimed again, so an outage of the store does not hold their offsets back', async () => {
  const ledger = new Ledger();
  const { breakable, state } = breakableStore();
  const breakStore = () => Object.assign(state, { isAway: true });
  await ledger.play(async () => {
    await ledger.start('keyless a b', 'handleBatch', { dedup: dedupOn(breakable) }, breakStore);
  });
  expect([ledger.effects, ledger.committed()]).toEqual([['a', 'b'], 3]);
});

test.each([
  ['a key that another consumer holds', ['b']],
  ['a handler’s failure', ['b']],
  ['a failure of the store', []],
])('with holdKeys, after %s, the events that go on are %j', async (problem, effects) => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    const real = memoryStore();
    const end = problem.includes('holds') ? await holdElsewhere(real, 'a') : null;
    const claim: typeof real.claim = (namespace, requests, options) =>
      problem.includes('store') && requests[0]!.source.offset === 0n
        ? Promise.reject(new Error('connection refused'))
        : real.claim(namespace, requests, options);
    const dedup = dedupOn({ ...breakableStore(real).breakable, claim });
    const decline: Handle = ({ value }) => String(value) === 'a' && Promise.reject(new Error('declined'));
    await ledger.start('a b', 'handle', { dedup, holdKeys: true, onFailure: () => ({ outcome: 'retry' }) }, decline);
    expect([ledger.effects, ledger.committed()]).toEqual([effects, 0]);
    await end?.(false);
  });
});

test('without a deduplicator, the handler gets every copy of an event', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => void (await ledger.start('a a', 'handle', {})));
  expect([ledger.effects, ledger.committed()]).toEqual([['a', 'a'], 2]);
});

test('the client’s runner can tell that two attempts are of one message, so that it can replay the first one’s calls', async () => {
  const group = new SimulatedGroup(1);
  const fetched: object[] = [];
  const runHandler: RunHandler = async (_handler, _given, _context, host) => {
    if (fetched.push(host.fetched) === 1) throw new Error('declined');
  };
  await group.play(async () => {
    await group.send(['a'], 0, { headers: { 'idempotency-key': 'a' } });
    const { cluster, runtime } = group;
    const options = { transport: cluster.transport(), runtime, groupId: 'ledger', topics: ['payments'], logger: quiet };
    group.consumers.push(await startHosted({ ...options, dedup: dedupOn(), handle() {} }, runHandler));
    await group.pause(10_000);
  });
  expect(fetched[1]).toBe(fetched[0] ?? null);
});
