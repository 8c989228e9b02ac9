import { describe, expect, test } from 'vitest';
import type { ProducerBatch } from './batch.ts';
import { Exchange } from './exchange.testkit.ts';
import { resolutionStep } from './resolution.ts';

type Facts = Partial<
  Pick<ProducerBatch, 'wasSent' | 'inDoubtAttempts' | 'inDoubtInFormerTopic' | 'isRefused' | 'refusedOtherwise'> & {
    readonly settled: boolean;
  }
>;

/** Sequenced batches, oldest first: all of them were sent, unless they say otherwise. */
function batches(...facts: readonly Facts[]): ProducerBatch[] {
  const made = new Exchange().add(facts.length);
  for (const [index, { settled = false, wasSent = true, ...rest }] of facts.entries()) {
    Object.assign(made[index]!, { wasSent, ...rest });
    if (settled) made[index]!.moveTo('settled');
  }
  return made;
}

describe('C9: during sequence recovery (resending batches to learn which are stored)', () => {
  test('the producer keeps the same epoch if no pending batch has been sent', () => {
    expect(resolutionStep([])).toEqual({ do: 'continue' });
    expect(resolutionStep(batches({ wasSent: false }))).toEqual({ do: 'continue' });
  });

  test('the producer bumps the epoch if every sent batch has failed, because their sequence numbers leave a gap', () => {
    expect(resolutionStep(batches({ settled: true, inDoubtAttempts: 1 }))).toEqual({ do: 'bump' });
    expect(resolutionStep(batches({ settled: true }, { wasSent: false }))).toEqual({ do: 'bump' });
  });

  test('the producer starts with the oldest batch that was already sent, skipping older ones that were never sent', () => {
    const [unsent, oldest, newest] = batches({ wasSent: false }, {}, {});
    expect(resolutionStep([unsent!, oldest!, newest!])).toEqual({ do: 'probe', batch: oldest });
    const behindTwo = batches({ wasSent: false }, { wasSent: false }, {});
    expect(resolutionStep(behindTwo)).toEqual({ do: 'probe', batch: behindTwo[2] });
  });

  test('the producer resends the oldest batch that the broker has not yet rejected, and bumps the epoch once all are rejected', () => {
    const [first, second, third] = batches({ isRefused: true }, {}, {});
    expect(resolutionStep([first!, second!, third!])).toEqual({ do: 'probe', batch: second });
    expect(resolutionStep(batches({ isRefused: true }, { isRefused: true }))).toEqual({ do: 'bump' });
  });

  test('after log truncation, the producer tries every batch up to the last one that it had sent, and bumps the epoch if the broker rejects them all', () => {
    const [before, requested, after] = batches({ wasSent: false }, {}, { wasSent: false });
    for (const batch of [before!, requested!, after!]) batch.needsOwnAck = true;
    const sequenced = [before!, requested!, after!];
    expect(resolutionStep(sequenced)).toEqual({ do: 'probe', batch: before });
    before!.isRefused = true;
    expect(resolutionStep(sequenced)).toEqual({ do: 'probe', batch: requested });
    requested!.isRefused = true;
    expect(resolutionStep(sequenced)).toEqual({ do: 'bump' });
  });

  test('after the broker rejects a batch as too large, the producer resends only those later batches that may already be stored', () => {
    const tooLarge = { isRefused: true, refusedOtherwise: true };
    expect(resolutionStep(batches(tooLarge, {}))).toEqual({ do: 'bump' });
    const behind = batches(tooLarge, {}, { inDoubtAttempts: 1 }, { settled: true, inDoubtAttempts: 1 });
    expect(resolutionStep(behind)).toEqual({ do: 'probe', batch: behind[2] });
    // When the resends restart, the oversized batch goes first. Once it has failed, it blocks no later batch.
    const again = batches({ ...tooLarge, isRefused: false }, { inDoubtAttempts: 1 });
    expect(resolutionStep(again)).toEqual({ do: 'probe', batch: again[0] });
    const behindFailed = batches({ ...tooLarge, settled: true }, {});
    expect(resolutionStep(behindFailed)).toEqual({ do: 'probe', batch: behindFailed[1] });
    // A batch that only a deleted topic may have stored is not resent, since the recreated topic would store it as new.
    expect(resolutionStep(batches(tooLarge, { inDoubtAttempts: 1, inDoubtInFormerTopic: 1 }))).toEqual({ do: 'bump' });
    const inBoth = batches(tooLarge, { inDoubtAttempts: 2, inDoubtInFormerTopic: 1 });
    expect(resolutionStep(inBoth)).toEqual({ do: 'probe', batch: inBoth[1] });
    const before = batches({}, tooLarge);
    expect(resolutionStep(before)).toEqual({ do: 'probe', batch: before[0] });
  });

  test('the producer resends an already failed batch only if that batch may be stored and is newer than all pending batches', () => {
    const refused = { isRefused: true };
    const after = batches(refused, { settled: true, inDoubtAttempts: 1 });
    expect(resolutionStep(after)).toEqual({ do: 'probe', batch: after[1] });
    expect(resolutionStep(batches(refused, { settled: true, inDoubtAttempts: 0 }))).toEqual({ do: 'bump' });
    expect(resolutionStep(batches({ settled: true, inDoubtAttempts: 1 }, refused))).toEqual({ do: 'bump' });
  });
});

test('C9: a batch between two stored ones fails as overtaken, since renumbering would store it after the later one', () => {
  const exchange = new Exchange().open();
  exchange.add(4);
  const [a, b, c, d] = exchange.drain();
  exchange.outOfOrder(a!);
  exchange.stored(b!, 9n);
  exchange.outOfOrder(c!);
  exchange.stored(d!, 11n);
  while (exchange.bumps.length === 0) exchange.outOfOrder(exchange.only());
  expect(exchange).toMatchObject({ overtaken: [2, 6], bumps: [{ renumbered: 0 }] });
});
