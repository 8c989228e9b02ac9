import { describe, expect, test } from 'vitest';
import { Exchange, sequences } from './exchange.testkit.ts';

describe('a recreated topic', () => {
  test('C7: a late response from the former one does not open the gate to it', () => {
    const exchange = new Exchange();
    exchange.add(1);
    const former = exchange.only();
    exchange.partition.topicRecreated();
    exchange.stored(former, 900n);
    expect(exchange.acknowledged).toEqual([[0, 900n]]);
    exchange.add(2);
    expect(sequences(exchange.drain())).toEqual([2]);
  });

  test('an offset of the former one is no measure for those of the new one', () => {
    const exchange = new Exchange();
    exchange.add(1);
    const former = exchange.only();
    exchange.partition.topicRecreated();
    exchange.stored(former, 900n);
    exchange.add(1);
    exchange.stored(exchange.only(), 0n);
    expect(exchange.logTruncations).toBe(0);
  });

  test('C9: a batch that the former one stored says nothing of an earlier one that waits', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.partition.topicRecreated();
    exchange.stored(second!, 900n);
    exchange.lose(first!);
    expect(first!.batch.knownStored).toBe(false);
    expect(sequences(exchange.drain())).toEqual([2]);
  });

  test('C9: a batch that the new one has is not probed again, since its bytes are gone', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [first, second, third] = exchange.drain();
    exchange.partition.topicRecreated();
    exchange.lose(first!, second!, third!);
    for (const batch of exchange.partition.sequenced) batch.needsOwnAck = true;
    third!.batch.knownStored = true;
    third!.batch.inDoubtAttempts = 1;
    exchange.carryOut(exchange.partition.resolve('out-of-order', exchange.nowMs));
    exchange.outOfOrder(exchange.only());
    exchange.outOfOrder(exchange.only());
    expect(third!.batch.state).toBe('settled');
    expect(exchange.overtaken).toEqual([2, 4]);
    expect(exchange.bumps).toMatchObject([{ renumbered: 0 }]);
  });

  test('C4, C9: unsent batches are sent before a later one is probed, since the new one accepts any sequence number', () => {
    const exchange = new Exchange().open();
    exchange.add(4);
    const [failed, second, third, last] = exchange.drain();
    exchange.lose(failed!);
    exchange.notSent(second!);
    exchange.notSent(third!);
    exchange.lose(last!);
    exchange.partition.topicRecreated();
    exchange.expire(failed!.batch);
    const requested = [second, third, last].map((former, index) => {
      const attempt = exchange.only();
      exchange.stored(attempt, BigInt(2 * index));
      return attempt.batch === former!.batch;
    });
    expect(requested).toEqual([true, true, true]);
    expect(exchange.acknowledged.slice(1)).toEqual([
      [4, 0n],
      [6, 2n],
      [8, 4n],
    ]);
  });

  test('C4, C9: behind one that the new one refuses for its size, what only the former one may have is not probed', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.lose(first!, second!);
    exchange.partition.topicRecreated();
    exchange.carryOut(exchange.partition.resolve('out-of-order', exchange.nowMs));
    const probe = exchange.only();
    expect(probe.batch).toBe(first!.batch);
    exchange.partition.attemptEnded(probe, true);
    exchange.carryOut(exchange.partition.refusedWhileResolving(probe.batch, exchange.nowMs));
    // The epoch has changed, and the first goes first.
    expect(exchange.drain().map(({ batch }) => [batch === first!.batch, batch.epoch])).toEqual([[true, 1]]);
  });

  test.each(['out-of-order', 'unknown-producer'] as const)(
    'C11: that it does not know the producer (%s) is no second loss, and one that follows a bump is',
    (trigger) => {
      const exchange = new Exchange().open();
      const loseTrack = () => {
        exchange.add(1);
        exchange.outOfOrder(exchange.only(), trigger);
        exchange.outOfOrder(exchange.only(), trigger);
      };
      exchange.partition.topicRecreated();
      exchange.add(1);
      exchange.stored(exchange.only(), 0n);
      loseTrack();
      expect(exchange.bumps.map(({ dataLossSuspected }) => dataLossSuspected)).toEqual([false]);
      exchange.stored(exchange.only(), 10n);
      loseTrack();
      expect(exchange.bumps.map(({ dataLossSuspected }) => dataLossSuspected)).toEqual([false, true]);
    },
  );

  test('C8: a batch that the former one may have is of unknown delivery status, whatever sequence numbers it gets', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    exchange.lose(exchange.only());
    exchange.partition.topicRecreated();
    exchange.outOfOrder(exchange.only());
    exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toHaveLength(1);
    const [batch] = exchange.partition.unsent;
    expect(batch!.inDoubtAttempts).toBe(0);
    expect(batch!.deliveryStatus).toBe('unknown');
  });

  test('C8: a batch that was never sent to the former one is certainly not stored, with or without sequence numbers', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    const [unsent] = exchange.add(1);
    exchange.notSent(first!);
    exchange.lose(second!);
    exchange.partition.topicRecreated();
    expect([first!.batch, second!.batch, unsent!].map(({ deliveryStatus }) => deliveryStatus)).toEqual([
      'not-stored',
      'unknown',
      'not-stored',
    ]);
  });
});
