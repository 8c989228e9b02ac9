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

describe('C9: what a resolution does next', () => {
  test('with nothing sequenced, or only unsent batches, the same epoch continues', () => {
    expect(resolutionStep([])).toEqual({ do: 'continue' });
    expect(resolutionStep(batches({ wasSent: false }))).toEqual({ do: 'continue' });
  });

  test('when only failed batches are left, their sequence numbers are a gap: bump', () => {
    expect(resolutionStep(batches({ settled: true, inDoubtAttempts: 1 }))).toEqual({ do: 'bump' });
    expect(resolutionStep(batches({ settled: true }, { wasSent: false }))).toEqual({ do: 'bump' });
  });

  test('the oldest that was sent is probed first', () => {
    const [unsent, oldest, newest] = batches({ wasSent: false }, {}, {});
    expect(resolutionStep([unsent!, oldest!, newest!])).toEqual({ do: 'probe', batch: oldest });
    const behindTwo = batches({ wasSent: false }, { wasSent: false }, {});
    expect(resolutionStep(behindTwo)).toEqual({ do: 'probe', batch: behindTwo[2] });
  });

  test('then the oldest that was not refused, until all were', () => {
    const [first, second, third] = batches({ isRefused: true }, {}, {});
    expect(resolutionStep([first!, second!, third!])).toEqual({ do: 'probe', batch: second });
    expect(resolutionStep(batches({ isRefused: true }, { isRefused: true }))).toEqual({ do: 'bump' });
  });

  test('where the log was truncated, an unsent batch is probed before a later one, and not after it', () => {
    const [before, requested, after] = batches({ wasSent: false }, {}, { wasSent: false });
    for (const batch of [before!, requested!, after!]) batch.needsOwnAck = true;
    const sequenced = [before!, requested!, after!];
    expect(resolutionStep(sequenced)).toEqual({ do: 'probe', batch: before });
    before!.isRefused = true;
    expect(resolutionStep(sequenced)).toEqual({ do: 'probe', batch: requested });
    requested!.isRefused = true;
    expect(resolutionStep(sequenced)).toEqual({ do: 'bump' });
  });

  test('behind one that was refused for its content, only what may be stored already is probed', () => {
    const tooLarge = { isRefused: true, refusedOtherwise: true };
    expect(resolutionStep(batches(tooLarge, {}))).toEqual({ do: 'bump' });
    const behind = batches(tooLarge, {}, { inDoubtAttempts: 1 }, { settled: true, inDoubtAttempts: 1 });
    expect(resolutionStep(behind)).toEqual({ do: 'probe', batch: behind[2] });
    // When the probes restart, it is the first to be probed; and one that failed holds up nobody.
    const again = batches({ ...tooLarge, isRefused: false }, { inDoubtAttempts: 1 });
    expect(resolutionStep(again)).toEqual({ do: 'probe', batch: again[0] });
    const behindFailed = batches({ ...tooLarge, settled: true }, {});
    expect(resolutionStep(behindFailed)).toEqual({ do: 'probe', batch: behindFailed[1] });
    // Seed 35474: what a topic that was deleted may have is not in the one made in its place, which would take it as new.
    expect(resolutionStep(batches(tooLarge, { inDoubtAttempts: 1, inDoubtInFormerTopic: 1 }))).toEqual({ do: 'bump' });
    const inBoth = batches(tooLarge, { inDoubtAttempts: 2, inDoubtInFormerTopic: 1 });
    expect(resolutionStep(inBoth)).toEqual({ do: 'probe', batch: inBoth[1] });
    const before = batches({}, tooLarge);
    expect(resolutionStep(before)).toEqual({ do: 'probe', batch: before[0] });
  });

  test('a failed batch after all that wait is probed when it may be stored, one before them never', () => {
    const refused = { isRefused: true };
    const after = batches(refused, { settled: true, inDoubtAttempts: 1 });
    expect(resolutionStep(after)).toEqual({ do: 'probe', batch: after[1] });
    expect(resolutionStep(batches(refused, { settled: true, inDoubtAttempts: 0 }))).toEqual({ do: 'bump' });
    expect(resolutionStep(batches({ settled: true, inDoubtAttempts: 1 }, refused))).toEqual({ do: 'bump' });
  });
});
