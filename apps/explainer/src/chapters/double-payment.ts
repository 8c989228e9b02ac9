import type { Scene } from './scene.ts';

const view = { labels: 'money', slots: 1, notebook: true, ledger: 'heading', targets: [] } as const;

export const opening: Scene = {
  id: 'lost-reply',
  title: 'The lost acknowledgement',
  isTwin: true,
  view,
  story: {
    seed: 1,
    numbers: true,
    brokers: 1,
    before: [[0], [1], [2]],
    orders: [{ atMs: 900, payments: [3] }],
    faults: [{ what: 'lose-reply', nth: 1, atMs: 1_920 }],
    // While the broker still says that it knows the payment.
    lengthMs: 7_200,
  },
  lines: (events) => [
    { atMs: 0, say: 'An acknowledgement is lost. Does the customer pay twice?', forMs: 2_500 },
    { atMs: events.handled(1, 'stored'), say: 'The broker stores the payment.', forMs: 1_600 },
    { atMs: events.lost(1), say: 'Its acknowledgement is lost.', forMs: 1_400 },
    { atMs: events.lost(1) + 900, say: 'So the service sends it again.', forMs: 2_200 },
    // The film stops on this one, so it may be longer.
    {
      atMs: events.handled(2, 'recognised'),
      say: 'Without a sequence number it is paid twice. With one, the broker spots the duplicate.',
      forMs: 1_300,
    },
  ],
};

const payEveryMs = 2_400;

export const breakIt: Scene = {
  id: 'break-it',
  title: 'Now you break it',
  hasSwitch: true,
  pace: 2,
  view: { labels: 'money', slots: 5, notebook: true, ledger: 'card', targets: ['request', 'reply', 'broker'] },
  story: {
    seed: 2,
    numbers: true,
    oneAtATime: true,
    brokers: 3,
    before: [[0], [1], [2]],
    orders: Array.from({ length: 12 }, (_, index) => ({ atMs: 700 + index * payEveryMs, payments: [3 + index] })),
    faults: [],
    lengthMs: 34_000,
  },
  lines: (events) => [
    { atMs: 0, say: 'Now there are three brokers: a leader, and two followers that copy its log.' },
    { atMs: 500, say: 'Your turn: lose an acknowledgement. When a green tick flies back, tap it.', aim: 'reply' },
    { atMs: events.settled(1), say: 'Missed. Here comes another: tap the green tick.', aim: 'reply' },
    { atMs: events.settled(2), say: 'Too fast? Press pause while a green tick flies. Then tap it.', aim: 'reply' },
  ],
};
