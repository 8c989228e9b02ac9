import { resultOf } from './effects.ts';
import type { Scene } from './stage.ts';

/** The same three crashes, first without sendonce, and then in the system of `npm run demo:web`. */
export const wholePath: Scene = {
  title: 'One effect per event',
  hasOwnClock: true,
  async play(stage) {
    // The database takes some seconds to start, and so does reading this.
    stage.say(
      'A service commits a payment to Postgres and sends an event to Kafka. A ledger consumes the event, charges the card and books ' +
        'the payment, which causes an email. What if one of them crashes halfway?',
    );
    stage.say(
      'Everything runs in this process: Postgres, three in-memory brokers and a simulated card provider. The crashes are injected, ' +
        'and what has crashed restarts. ✗ marks a bad outcome, and ✓ a good one.',
    );
    // Loaded only here: the other scenes need no database.
    const { CrashTest } = await import('./crash-test.ts');
    await using test = await CrashTest.open(stage);

    stage.say(
      'The usual code: the service commits, then sends. The ledger charges, books, and then commits its offset, which tells Kafka that the event is done.',
    );
    const without = await test.withoutSendonce();
    stage.checkBadOutcome('payment 1 is committed, but its event is lost', without[0], {
      events: 0,
      charges: 0,
      bookings: 0,
    });
    stage.checkBadOutcome('payment 2 is charged twice', without[1], { events: 1, charges: 2, bookings: 1 });
    stage.checkBadOutcome('payment 3 is charged twice and booked twice', without[2], {
      events: 1,
      charges: 2,
      bookings: 2,
    });

    stage.say('Now we start over, with an empty topic and no payments: the same crashes with sendonce.');
    const { effects, books } = await test.withSendonce(stage.hooks.producer);
    const once = { events: 1, charges: 1, bookings: 1 };
    stage.checkEqual('payment 1 arrives: its event was committed with it, in the outbox', effects[0], once);
    stage.checkEqual(
      'payment 2 is charged once: the repeated request had the same call key, so the provider knew it',
      effects[1],
      once,
    );
    stage.checkEqual(
      'payment 3 is booked once: the booking stored its idempotency key, so the duplicate is skipped',
      effects[2],
      once,
    );
    const { accepted, notified, isBalanced, differences } = books;
    stage.checkEqual(
      'the books agree, and each payment caused one email',
      { accepted, notified, isBalanced, differences },
      { accepted: 3, notified: 3, isBalanced: true, differences: [] },
    );
    stage.result(resultOf('without sendonce', without));
    stage.result(resultOf('with sendonce', effects));
  },
};
