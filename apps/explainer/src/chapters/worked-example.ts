import type { View } from '../stage/painting.ts';
import type { Story } from '../story/story.ts';
import type { Scene } from './scene.ts';

// The tutorial's worked example: producer 5001, offsets from 900 on. Every number comes from the code; these are its circumstances.

const view: View = {
  labels: 'numbers',
  slots: 5,
  notebook: true,
  details: true,
  offsets: true,
  ledger: 'card',
  targets: [],
};
const targets: View['targets'] = ['request', 'reply', 'broker'];

const base = {
  seed: 1,
  numbers: true,
  brokers: 1,
  firstOffset: 900,
  firstProducerId: 5001,
  faults: [],
} as const satisfies Partial<Story>;

export const notebook: Scene = {
  id: 'notebook',
  title: 'Producer state',
  // One kind of number at a time: the next scene has the offsets.
  view: { ...view, offsets: false },
  pace: 1.7,
  story: {
    ...base,
    before: [],
    orders: [
      { atMs: 1_000, payments: [0, 1, 2, 3] },
      { atMs: 3_200, payments: [4, 5] },
    ],
    faults: [{ what: 'lose-reply', nth: 2, atMs: 4_200 }],
    lengthMs: 10_500,
  },
  lines: (events) => [
    { atMs: 0, say: 'The broker tells services apart by their producer id. It gave this one 5001.' },
    { atMs: events.sent(1), say: 'Four payments leave together, as one batch. It shows their sequence numbers: 0–3.' },
    {
      atMs: events.handled(1, 'stored'),
      say: 'The broker stores them. Each gets a position in the log, called its offset.',
    },
    {
      atMs: events.handled(1, 'stored') + 600,
      say: 'It also remembers who sent what, in its producer state: 5001 sent 0–3.',
    },
    { atMs: events.sent(2), say: 'Two more leave: 4 and 5.' },
    { atMs: events.lost(2), say: 'Their acknowledgement is lost. The service can only retry.' },
    { atMs: events.sent(3), say: 'It sends them once more, with the same sequence numbers.' },
    { atMs: events.handled(3, 'recognised'), say: 'The producer state has 4–5 already. So they are not stored again.' },
  ],
};

export const order: Scene = {
  id: 'order',
  title: 'Lost, out of order',
  view,
  pace: 1.7,
  story: {
    ...base,
    before: [
      [0, 1, 2, 3],
      [4, 5],
    ],
    orders: [
      { atMs: 800, payments: [6, 7, 8] },
      { atMs: 1_700, payments: [9, 10, 11] },
    ],
    faults: [{ what: 'lose-request', nth: 1, atMs: 1_050 }],
    lengthMs: 8_500,
  },
  lines: (events) => [
    { atMs: 0, say: 'Below each batch is its offset. Four payments take four offsets: 900, then 904.' },
    { atMs: events.sent(1), say: 'The next batch leaves: 6–8.' },
    { atMs: events.lost(1), say: 'It gets lost on its way.' },
    { atMs: events.handled(2, 'refused'), say: 'Now 9–11 come first. The broker expects 6, and refuses them.' },
    { atMs: events.handled(2, 'refused') + 700, say: 'So nothing is ever stored out of order.' },
    { atMs: events.sent(3), say: 'The service sends both again, the oldest first.' },
    {
      atMs: events.handled(4, 'stored'),
      say: 'Stored at 906 and 909: once, and in the order in which they were sent.',
    },
  ],
};

export const late: Scene = {
  id: 'late',
  title: 'Late',
  view,
  pace: 1.5,
  story: {
    ...base,
    before: [
      [0, 1, 2, 3],
      [4, 5],
      [6, 7, 8],
      [9, 10, 11],
    ],
    orders: [{ atMs: 800, payments: [12] }],
    faults: [{ what: 'delay-request', nth: 1, atMs: 0, byMs: 6_000 }],
    lengthMs: 10_000,
  },
  lines: (events) => [
    { atMs: 0, say: 'Some payments are not lost. They are late.' },
    { atMs: events.sent(1), say: 'Sequence number 12 takes a very long way.' },
    { atMs: events.sent(2), say: 'The service can’t know that. It sends 12 again.' },
    { atMs: events.handled(2, 'stored'), say: 'What was sent second arrives first, and is stored.' },
    {
      atMs: events.handled(1, 'recognised'),
      say: 'The first arrives at last. Its sequence number is known: nothing happens.',
    },
  ],
};

export const five: Scene = {
  id: 'five',
  title: 'Five at a time',
  view,
  pace: 2,
  story: {
    ...base,
    before: [[0], [1], [2], [3]],
    orders: Array.from({ length: 7 }, (_, index) => ({ atMs: 900 + index * 130, payments: [4 + index] })),
    lengthMs: 5_500,
  },
  lines: (events) => [
    { atMs: 0, say: 'The service need not wait for each acknowledgement.' },
    { atMs: events.sent(1), say: 'Five batches may be on their way at once.' },
    { atMs: events.sent(5) + 80, say: 'But not six. Why?' },
    {
      atMs: events.handled(2, 'stored'),
      say: 'The producer state keeps the last five batches. Older ones are forgotten.',
    },
    { atMs: events.sent(6), say: 'Five on the way, five remembered: none is missed.' },
  ],
};

export const leaderDies: Scene = {
  id: 'leader-dies',
  title: 'The leader dies',
  view: { ...view, targets },
  pace: 1.7,
  story: {
    ...base,
    brokers: 3,
    before: [
      [0, 1, 2, 3],
      [4, 5],
      [6, 7, 8],
      [9, 10, 11],
    ],
    orders: [{ atMs: 800, payments: [12, 13] }],
    faults: [{ what: 'kill-broker', brokerId: 1, atMs: 1_850 }],
    lengthMs: 11_000,
  },
  lines: (events) => [
    { atMs: 0, say: 'Three brokers. A is the leader, and the two followers copy its log.' },
    { atMs: events.sent(1), say: '12–13 are on their way to the leader.' },
    {
      atMs: events.handled(1, 'stored'),
      say: 'It stores them, and acknowledges them only when both followers have a copy.',
    },
    { atMs: events.first('broker-died'), say: 'Then it dies, and its acknowledgement is lost.' },
    {
      atMs: events.first('leader-elected'),
      say: 'Broker B becomes the leader. It has the same producer state already.',
    },
    {
      atMs: events.sent(2),
      say: 'The service sends 12–13 again, to B.',
      guess: { atMs: events.handled(2, 'recognised'), times: 1 },
    },
    { atMs: events.handled(2, 'recognised'), say: 'B knows them. They are stored once, at 912.' },
    {
      atMs: events.first('broker-back'),
      say: 'A is back, with only the last batch in its producer state. Only the leader’s counts.',
    },
  ],
};

/** What is in the log when the worked example comes to payment 12. */
const twelveBefore = [
  [0, 1, 2, 3],
  [4, 5],
  [6, 7, 8],
  [9, 10, 11],
];

export const uncleanElection: Scene = {
  id: 'wrong-heir',
  title: 'Unclean election',
  view,
  pace: 1.5,
  story: {
    ...base,
    brokers: 3,
    before: twelveBefore,
    orders: [{ atMs: 1_800, payments: [12] }],
    faults: [
      { what: 'kill-broker', brokerId: 2, atMs: 600, backAfterMs: 5_200 },
      { what: 'kill-broker', brokerId: 3, atMs: 900, backAfterMs: 60_000 },
      { what: 'kill-broker', brokerId: 1, atMs: 4_400, backAfterMs: 60_000 },
      { what: 'unclean-election', atMs: 7_000 },
    ],
    lengthMs: 9_500,
  },
  lines: (events) => [
    { atMs: 0, say: 'A copy protects only if it is complete.' },
    { atMs: events.first('broker-died'), say: 'B and C die. A continues alone.' },
    { atMs: events.sent(1), say: 'It takes payment 12, and there is nobody to copy it.' },
    { atMs: events.settled(1), say: 'The customer has paid. Then A dies, too.' },
    { atMs: events.first('broker-back'), say: 'B comes back. It never saw payment 12.' },
    {
      atMs: events.first('records-lost'),
      say: 'B becomes leader, and payment 12 is lost. Brokers do this only if their settings allow it.',
    },
  ],
};

export const timeRunsOut: Scene = {
  id: 'time-runs-out',
  title: 'Time runs out',
  view,
  pace: 1.2,
  story: {
    ...base,
    before: [[0], [1]],
    orders: [
      { atMs: 800, payments: [2] },
      { atMs: 11_500, payments: [3] },
    ],
    faults: [
      { what: 'lose-reply', nth: 1, atMs: 0 },
      { what: 'lose-reply', nth: 2, atMs: 0 },
      { what: 'delay-request', nth: 3, atMs: 0, byMs: 6_000 },
    ],
    deliveryTimeoutMs: 9_000,
    lengthMs: 18_000,
  },
  lines: (events) => [
    { atMs: 0, say: 'How long does a service keep retrying?' },
    { atMs: events.sent(1), say: 'Payment 2 is stored, but no acknowledgement comes back.' },
    { atMs: events.sent(2), say: 'It retries, again and again.' },
    { atMs: events.settled(1), say: 'Its time is up. It reports: perhaps stored, perhaps not.' },
    {
      atMs: events.first('epoch-bumped'),
      say: 'It starts over, and counts from 0. Each such start is called an epoch.',
    },
    { atMs: events.handled(4, 'stored'), say: 'The next payment has sequence number 0, in epoch 1.' },
    {
      atMs: events.handled(3, 'refused'),
      say: 'Now a late payment from epoch 0 arrives. The new epoch shuts it out: that is called fencing.',
    },
  ],
};

const dayMs = 10 * 86_400_000;

export const forgotten: Scene = {
  id: 'forgotten',
  title: 'Forgotten',
  view,
  pace: 1.5,
  story: {
    ...base,
    before: [[0]],
    orders: [
      { atMs: 800, payments: [1] },
      { atMs: 2 * dayMs, payments: [2] },
    ],
    lengthMs: 2 * dayMs + 9_000,
  },
  lines: (events) => [
    { atMs: 0, say: 'A broker can’t keep producer state for ever.' },
    { atMs: events.sent(1), say: 'The service sends a payment on Friday evening.' },
    { atMs: events.settled(1) + 300, say: 'Then it sleeps for two days, and the broker forgets it.', forMs: 3_600 },
    { atMs: events.sent(2), say: 'On Sunday it sends sequence number 2.' },
    {
      atMs: events.handled(2, 'stored'),
      say: 'The producer state has expired. So the broker accepts any sequence number.',
    },
    {
      atMs: events.handled(2, 'stored') + 900,
      say: 'The broker would not know Friday’s payment again. But no service retries for days.',
    },
  ],
};

export const restart: Scene = {
  id: 'restart',
  title: 'Service restarts',
  view: { ...view, keys: true },
  pace: 1.7,
  story: {
    ...base,
    before: [[0]],
    orders: [{ atMs: 800, payments: [1] }],
    faults: [{ what: 'restart-service', atMs: 1_700 }],
    lengthMs: 8_000,
  },
  lines: (events) => [
    { atMs: 0, say: 'And if the service itself dies?' },
    { atMs: events.sent(1), say: 'Payment 1 leaves, and is stored at offset 901.' },
    { atMs: events.first('service-died'), say: 'The service dies before the acknowledgement arrives.' },
    {
      atMs: events.first('service-started'),
      say: 'It starts again. Now its producer id is 5002, and it counts from 0.',
    },
    {
      atMs: events.sent(2),
      say: 'Was payment 1 stored? It can’t know, and sends it again, with sequence number 0.',
      guess: { atMs: events.handled(2, 'stored'), times: 2 },
    },
    { atMs: events.handled(2, 'stored'), say: 'For the broker this is somebody new. The customer pays twice.' },
  ],
};

export const businessKey: Scene = {
  id: 'business-key',
  title: 'The payment’s key',
  view: { ...view, keys: true },
  pace: 1.7,
  story: { ...restart.story, ledgerKnowsKeys: true },
  lines: (events) => [
    { atMs: 0, say: 'Sequence numbers end with a restart. So each payment gets a key, which never changes.' },
    { atMs: events.sent(1), say: 'Payment 1 carries its key. The ledger, which takes the money, notes it.' },
    { atMs: events.first('service-died'), say: 'The same failure.' },
    {
      atMs: events.sent(2),
      say: 'Payment 1 comes again, with a new producer id.',
      guess: { atMs: events.handled(2, 'stored'), times: 1 },
    },
    {
      atMs: events.handled(2, 'stored'),
      say: 'It is stored twice. But the ledger knows the key, and takes the money once.',
    },
  ],
};

export const transaction: Scene = {
  id: 'both-or-none',
  title: 'Both paid or none',
  view: { ...view, keys: true },
  pace: 1.7,
  story: {
    ...base,
    transactionalId: 'shop',
    before: [[10], [11]],
    orders: [{ atMs: 800, payments: [12, 13] }],
    faults: [{ what: 'restart-service', atMs: 1_700 }],
    lengthMs: 16_000,
  },
  lines: (events) => [
    { atMs: 0, say: 'Payments 12 and 13 belong together: both, or none.' },
    { atMs: events.sent(1), say: 'It sends the first in a transaction: nothing in it counts before all is stored.' },
    { atMs: events.handled(1, 'stored'), say: 'It is stored, but not committed: it does not count yet.' },
    { atMs: events.first('service-died'), say: 'The service dies, with half of it done.' },
    {
      atMs: events.first('aborted'),
      say: 'It comes back, and the broker aborts what was half done.',
    },
    { atMs: events.sent(2), say: 'Now both again, in a new transaction.' },
    { atMs: events.handled(3, 'stored'), say: 'Both are stored, and not committed yet.' },
    { atMs: events.first('committed'), say: 'The transaction is committed. Now both count.' },
  ],
};
