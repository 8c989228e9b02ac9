import { describe, expect, test } from 'vitest';
import { Exchange, sequences } from './exchange.testkit.ts';

describe('after a topic is deleted and recreated', () => {
  test('C7: when a late acknowledgement arrives from the old topic, the producer still sends only one batch at a time to the new topic', () => {
    const exchange = new Exchange();
    exchange.add(1);
    const former = exchange.only();
    exchange.partition.topicRecreated();
    exchange.stored(former, 900n);
    expect(exchange.acknowledged).toEqual([[0, 900n]]);
    exchange.add(2);
    expect(sequences(exchange.drain())).toEqual([2]);
  });

  test('the new topic’s lower offsets are not mistaken for log truncation', () => {
    const exchange = new Exchange();
    exchange.add(1);
    const former = exchange.only();
    exchange.partition.topicRecreated();
    exchange.stored(former, 900n);
    exchange.add(1);
    exchange.stored(exchange.only(), 0n);
    expect(exchange.logTruncations).toBe(0);
  });

  test('C9: the producer resends a batch whose response was lost, even though a later batch was acknowledged in the old topic', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.partition.topicRecreated();
    exchange.stored(second!, 900n);
    exchange.lose(first!);
    expect(first!.batch.knownStored).toBe(false);
    expect(sequences(exchange.drain())).toEqual([2]);
  });

  test('C9: when resending batches to learn which are stored, the producer skips a batch known to be in the new topic', () => {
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

  test('C4, C9: to preserve the order, the producer sends older, never-sent batches before resending a newer batch', () => {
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

  test('C4, C9: a batch rejected as too large for the new topic stays first in the send order after the epoch bump', () => {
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
    // The epoch has changed, and the first batch is still sent first.
    expect(exchange.drain().map(({ batch }) => [batch === first!.batch, batch.epoch])).toEqual([[true, 1]]);
  });

  test.each(['out-of-order', 'unknown-producer'] as const)(
    "C11: the producer suspects data loss only the second time that a sequence error ('%s') forces an epoch bump",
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

  test("C8: a batch that the old topic may have stored keeps deliveryStatus: 'unknown', even after an epoch bump has reset its sequence numbers", () => {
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

  test("C8: a batch that was never sent to the old topic has deliveryStatus: 'not-stored', whether or not it has sequence numbers", () => {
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
