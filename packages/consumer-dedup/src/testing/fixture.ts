import { createDeduplicator, type Deduplicator } from '../deduplicator.ts';
import type { Outcome } from '../model/outcome.ts';
import type { DedupStore } from '../model/store.ts';
import type { DeduplicatorOptions } from '../options.ts';
import type { AnyContext, ConformanceCase, ConformanceEnvironment } from './environment.ts';
import { expectEqual } from './expect.ts';
import { latch } from './latch.ts';
import { messageOf, uniqueName } from './messages.ts';

type Options = Partial<DeduplicatorOptions<DedupStore>>;

/** What one run of a case works with. */
export interface Fixture {
  readonly environment: ConformanceEnvironment;
  /** The run's own namespace, which is also the name of its effect. */
  readonly name: string;
  /** A deduplicator on a store of its own connection, as another process would have it. */
  consumer(options?: Options): Deduplicator<DedupStore>;
  /** A handler that applies the effect. */
  effect(message: unknown, context: AnyContext): Promise<void>;
  /** A batch handler that applies it for each message. */
  effectOfEach(messages: readonly unknown[], context: AnyContext): Promise<void>;
  expectEffects(count: number): Promise<void>;
}

/** A case that applies to all stores of its list, unless it says otherwise. */
export interface Case extends Pick<ConformanceCase, 'name' | 'rule'>, Partial<Pick<ConformanceCase, 'applies'>> {
  run(fixture: Fixture): Promise<void>;
}

export function casesOf(cases: readonly Case[], kind?: DedupStore['kind']): ConformanceCase[] {
  return cases.map(({ name, rule, applies = (traits) => traits.kind === (kind ?? traits.kind), run }) => ({
    name,
    rule,
    applies,
    run: async (environment) => run(fixtureOf(environment)),
  }));
}

export function fixtureOf(environment: ConformanceEnvironment): Fixture {
  const name = uniqueName('case');
  return {
    environment,
    name,
    // Cases that look into the store expect the key as it is in the message.
    consumer: (options) =>
      createDeduplicator({ store: environment.store(), namespace: name, scope: 'namespace', ...options }),
    effect: (_, context) => environment.effect(context, name),
    async effectOfEach(messages, context) {
      for (const _ of messages) await environment.effect(context, name);
    },
    expectEffects: async (count) => expectEqual(await environment.effects(name), count),
  };
}

/** Starts to process `key`, and resolves once the handler runs. The returned function lets it continue with `rest`. */
export async function hold(
  dedup: Deduplicator<DedupStore>,
  key: string,
  rest?: (message: unknown, context: AnyContext) => unknown,
): Promise<() => Promise<Outcome>> {
  const [inHandler, finish] = [latch(), latch()];
  const outcome = dedup.process(messageOf(key), async (message, context) => {
    inHandler.open();
    await finish.opened;
    return rest?.(message, context);
  });
  await inHandler.opened;
  return () => {
    finish.open();
    return outcome;
  };
}
