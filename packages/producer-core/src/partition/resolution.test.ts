import { describe, expect, test } from 'vitest';
import type { ProducerBatch } from './batch.ts';
import { Exchange } from './exchange.testkit.ts';
import { resolutionStep } from './resolution.ts';

type Facts = Partial<
  Pick<ProducerBatch, 'left' | 'inDoubtAttempts' | 'inDoubtInFormerTopic' | 'isRefused' | 'refusedOtherwise'> & {
    readonly settled: boolean;
  }
>;

/** Numbered batches, oldest first: all of them left, unless they say otherwise. */
function batches(...facts: readonly Facts[]): ProducerBatch[] {
  const made = new Exchange().add(facts.length);
  for (const [index, { settled = false, left = true, ...rest }] of facts.entries()) {
    Object.assign(made[index]!, { left, ...rest });
    if (settled) made[index]!.moveTo('settled');
  }
  return made;
}

describe('C9: what a resolution does next', () => {
  test('with nothing sequenced, or only unsent batches, the same epoch continues', () => {
    expect(resolutionStep([])).toEqual({ do: 'continue' });
    expect(resolutionStep(batches({ left: false }))).toEqual({ do: 'continue' });
  });

  test('when only failed batches are left, their sequence numbers are a gap: bump', () => {
    expect(resolutionStep(batches({ settled: true, inDoubtAttempts: 1 }))).toEqual({ do: 'bump' });
    expect(resolutionStep(batches({ settled: true }, { left: false }))).toEqual({ do: 'bump' });
  });

  test('the oldest that was sent is probed first', () => {
    const [neverLeft, oldest, newest] = batches({ left: false }, {}, {});
    expect(resolutionStep([neverLeft!, oldest!, newest!])).toEqual({ do: 'ask', batch: oldest });
    const behindTwo = batches({ left: false }, { left: false }, {});
    expect(resolutionStep(behindTwo)).toEqual({ do: 'ask', batch: behindTwo[2] });
  });

  test('then the oldest that was not refused, until all were', () => {
    const [first, second, third] = batches({ isRefused: true }, {}, {});
    expect(resolutionStep([first!, second!, third!])).toEqual({ do: 'ask', batch: second });
    expect(resolutionStep(batches({ isRefused: true }, { isRefused: true }))).toEqual({ do: 'bump' });
  });

  test('where the log was truncated, an unsent batch is probed before a later one, and not after it', () => {
    const [before, requested, after] = batches({ left: false }, {}, { left: false });
    for (const batch of [before!, requested!, after!]) batch.needsOwnAck = true;
    const sequenced = [before!, requested!, after!];
    expect(resolutionStep(sequenced)).toEqual({ do: 'ask', batch: before });
    before!.isRefused = true;
    expect(resolutionStep(sequenced)).toEqual({ do: 'ask', batch: requested });
    requested!.isRefused = true;
    expect(resolutionStep(sequenced)).toEqual({ do: 'bump' });
  });

  test('behind one that was refused for its content, only what may be stored already is probed', () => {
    const tooLarge = { isRefused: true, refusedOtherwise: true };
    expect(resolutionStep(batches(tooLarge, {}))).toEqual({ do: 'bump' });
    const behind = batches(tooLarge, {}, { inDoubtAttempts: 1 }, { settled: true, inDoubtAttempts: 1 });
    expect(resolutionStep(behind)).toEqual({ do: 'ask', batch: behind[2] });
    // When the probes restart, it is the first to be probed; and one that failed holds up nobody.
    const again = batches({ ...tooLarge, isRefused: false }, { inDoubtAttempts: 1 });
    expect(resolutionStep(again)).toEqual({ do: 'ask', batch: again[0] });
    const behindFailed = batches({ ...tooLarge, settled: true }, {});
    expect(resolutionStep(behindFailed)).toEqual({ do: 'ask', batch: behindFailed[1] });
    // Seed 35474: what a topic that was deleted may have is not in the one made in its place, which would take it as new.
    expect(resolutionStep(batches(tooLarge, { inDoubtAttempts: 1, inDoubtInFormerTopic: 1 }))).toEqual({ do: 'bump' });
    const inBoth = batches(tooLarge, { inDoubtAttempts: 2, inDoubtInFormerTopic: 1 });
    expect(resolutionStep(inBoth)).toEqual({ do: 'ask', batch: inBoth[1] });
    const before = batches({}, tooLarge);
    expect(resolutionStep(before)).toEqual({ do: 'ask', batch: before[0] });
  });

  test('a failed batch after all that wait is probed when it may be stored, one before them never', () => {
    const refused = { isRefused: true };
    const after = batches(refused, { settled: true, inDoubtAttempts: 1 });
    expect(resolutionStep(after)).toEqual({ do: 'ask', batch: after[1] });
    expect(resolutionStep(batches(refused, { settled: true, inDoubtAttempts: 0 }))).toEqual({ do: 'bump' });
    expect(resolutionStep(batches({ settled: true, inDoubtAttempts: 1 }, refused))).toEqual({ do: 'bump' });
  });
});
