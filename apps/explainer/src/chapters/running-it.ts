import type { Scene } from './scene.ts';

export const running: Scene = {
  id: 'running-it',
  title: 'For programmers',
  view: { labels: 'numbers', slots: 5, notebook: true, details: true, offsets: true, ledger: 'card', targets: [] },
  pace: 1.6,
  story: {
    seed: 1,
    numbers: true,
    brokers: 3,
    firstProducerId: 5001,
    firstOffset: 900,
    before: [[0], [1]],
    orders: [
      { atMs: 3_000, payments: [2] },
      { atMs: 9_000, payments: [3] },
      { atMs: 14_500, payments: [4] },
    ],
    faults: [
      { what: 'lose-reply', nth: 1, atMs: 0 },
      { what: 'restart-service', atMs: 11_000 },
      { what: 'kill-broker', brokerId: 3, atMs: 19_500, backAfterMs: 60_000 },
    ],
    lengthMs: 22_000,
  },
  lines: (events) => [
    { atMs: 0, say: 'In your own service: leave the settings alone. Sequence numbers are on by default.' },
    {
      atMs: events.sent(1),
      say: 'Whoever may write to the broker could send payments, too. Let only your service write.',
    },
    { atMs: events.sent(2), say: 'No acknowledgement? It retries by itself. You have nothing to do.' },
    {
      atMs: events.handled(2, 'recognised'),
      say: 'It reports: stored, not stored, or unknown. If not stored, send it again. If unknown, check first.',
    },
    { atMs: events.sent(3), say: 'The part that sends is called a producer. Keep one for the whole service.' },
    { atMs: events.first('service-started'), say: 'A new one has another producer id: 5002.' },
    { atMs: events.handled(4, 'stored') + 300, say: 'And every broker keeps its producer state, for a day.' },
    {
      atMs: events.first('broker-died'),
      say: 'One broker dies: sleep on. Wake up when payments fail, or the service can’t send any more.',
    },
  ],
};

export const lab: Scene = {
  id: 'lab',
  title: 'Break everything',
  hasSwitch: true,
  pace: 2,
  view: {
    labels: 'money',
    slots: 5,
    notebook: true,
    ledger: 'card',
    targets: ['request', 'reply', 'broker', 'service'],
  },
  story: {
    seed: 3,
    numbers: true,
    oneAtATime: true,
    brokers: 3,
    before: [[0], [1], [2]],
    orders: Array.from({ length: 24 }, (_, index) => ({ atMs: 700 + index * 1_900, payments: [3 + index] })),
    faults: [],
    lengthMs: 54_000,
  },
  lines: () => [
    { atMs: 0, say: 'Tap anything to break it: ticks, payments, brokers, even the service.', aim: 'anything' },
  ],
};
