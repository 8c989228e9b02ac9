import type { BrokenProducer } from '../broken-producers.ts';
import type { Patch } from '../patched-sources.ts';

const transactions = 'producer-core/src/transaction/transaction-manager.ts';
const session = 'producer-core/src/transaction/coordinated-session.ts';
const coordinators = 'producer-core/src/transaction/coordinators.ts';
const open = 'producer-core/src/transaction/open-transaction.ts';
const requests = 'producer-core/src/transaction/requests.ts';
const consumed = 'producer-core/src/transaction/consumed-offsets.ts';
const producer = 'producer-core/src/transaction/transactional-producer.ts';
const settlement = 'producer-core/src/sender/settlement.ts';
const outcomes = 'producer-core/src/sender/attempt-outcomes.ts';
const partition = 'producer-core/src/partition/partition.ts';
const faults = 'simulation/src/transactions/transaction-faults.ts';
const plan = 'simulation/src/transactions/transaction-plan.ts';

/** Requests for an end are lost, or arrive when their connection is long gone, and epochs last for more than one transaction. */
const lateEnds: readonly Patch[] = [
  { file: plan, find: 'transactionVersion: rng.pick([1, 2])', replace: 'transactionVersion: 1' },
  { file: plan, find: 'hasMembers: rng.chance(0.4)', replace: 'hasMembers: false' },
  { file: plan, find: "  'produce',\n  'initProducerId',\n", replace: '' },
  { file: plan, find: 'faultGapsMs: gaps,', replace: 'faultGapsMs: { holdBack: 200, loseRequest: 200 },' },
];

/** Redpanda, with epochs that last for more than one transaction, and only the given faults, all on produce requests. */
const onRedpanda = (faultGapsMs: string): readonly Patch[] => [
  { file: plan, find: 'transactionVersion: rng.pick([1, 2])', replace: 'transactionVersion: 1' },
  { file: plan, find: 'profile: profile ?? drawnProfile', replace: "profile: 'redpanda'" },
  { file: plan, find: 'faultGapsMs: gaps,', replace: `faultGapsMs: ${faultGapsMs},` },
  { file: faults, find: 'api: rng.pick(faultedApis)', replace: "api: 'produce'" },
];

/** Coordinators lose their log to another broker again and again, while they write to it, too. */
const movingCoordinators: readonly Patch[] = [
  { file: plan, find: 'const brokers = rng.pick([1, 3, 3]);', replace: 'const brokers = 3;' },
  { file: plan, find: 'faultGapsMs: gaps,', replace: 'faultGapsMs: { ...gaps, moveLeader: 200 },' },
];

/** Ways in which transactions go wrong in real clients, or would without one of our rules. */
export const brokenTransactions: readonly BrokenProducer[] = [
  {
    name: 'a commit without a response is followed by an abort',
    rule: 'X2',
    seedsMax: 100,
    patches: [
      { file: session, find: "if (action === 'abort' && !isUnsure)", replace: "if (action === 'abort')" },
      {
        file: coordinators,
        find: "return { action: 'elsewhere', error: lost };",
        replace: "return { action: operation === 'commit' ? 'abort' : 'elsewhere', error: lost };",
      },
    ],
  },
  {
    name: 'a transaction is committed although a send failed',
    rule: 'X1',
    from: 81,
    seedsMax: 100,
    patches: [
      { file: settlement, find: 'transaction?.markAbortOnly(error);', replace: '' },
      { file: producer, find: 'sent.catch(this.#markAbortOnly);', replace: 'sent.catch(nothing);' },
    ],
  },
  {
    name: 'the first batch of a transaction is not sent alone, on Redpanda',
    rule: 'C7',
    seedsMax: 100,
    patches: [
      ...onRedpanda('{ refuse: 300 }'),
      { file: plan, find: 'recordsMax: rng.pick([1, 4, 12])', replace: 'recordsMax: 40' },
      { file: plan, find: 'latencyMaxMs: rng.pick([1, 5, 40])', replace: 'latencyMaxMs: 40' },
      { file: faults, find: 'rng.pick(refusals[match.api])', replace: 'code.NOT_LEADER_OR_FOLLOWER' },
      { file: partition, find: 'this.#gate.close();\n    if (this.producerId ===', replace: 'if (this.producerId ===' },
    ],
  },
  {
    name: 'after a produce request without a response the old epoch continues, on Redpanda',
    rule: 'X3',
    seedsMax: 100,
    patches: [
      ...onRedpanda('{ holdBack: 500 }'),
      { file: outcomes, find: 'if (wasSent) this.#ports.transaction?.attemptLost(attempt);', replace: '' },
    ],
  },
  {
    name: 'a commit does not wait for its sends',
    rule: 'X1',
    seedsMax: 100,
    patches: [
      {
        file: transactions,
        find: 'await Promise.all([this.#records.flush(), open.addConsumed()]);',
        replace: 'await open.addConsumed();',
      },
    ],
  },
  {
    name: 'after an error the old epoch continues',
    rule: 'X3',
    seedsMax: 100,
    patches: [
      {
        file: transactions,
        find: 'if (this.requestFields.version === 1) this.#session.identity.epochBumpRequired = true;',
        replace: '',
      },
    ],
  },
  {
    name: 'after a request without a response the old epoch continues, and the request ends the next transaction',
    rule: 'X3',
    from: 84,
    seedsMax: 300,
    given: lateEnds,
    patches: [
      {
        file: session,
        find: 'else if (undecided.size > 0) identity.epochBumpRequired = true;',
        replace: '',
      },
    ],
  },
  {
    name: 'the epoch that came with the last end is not taken',
    rule: 'X4',
    from: 87,
    seedsMax: 100,
    patches: [
      {
        file: session,
        find: 'if (requestFields.version === 2) this.#take(response.body);',
        replace: 'if (requestFields.version === 2) void response;',
      },
    ],
  },
  {
    name: 'sequences continue in a new epoch',
    rule: 'X3',
    seedsMax: 100,
    patches: [
      {
        file: partition,
        find: '    this.producerId = producerId;\n    this.epoch = epoch;\n    this.nextSequence = 0;\n',
        replace: '    this.producerId = producerId;\n    this.epoch = epoch;\n',
      },
    ],
  },
  {
    name: 'offsets that were refused are left out of the transaction',
    rule: 'X7',
    seedsMax: 1_000,
    given: [{ file: plan, find: 'faultGapsMs: gaps,', replace: 'faultGapsMs: { refuse: 50 },' }],
    patches: [{ file: open, find: 'this.#events.markAbortOnly(response.error);', replace: '' }],
  },
  {
    name: 'offsets are committed without the group’s generation',
    rule: 'X7',
    from: 42,
    seedsMax: 300,
    given: [{ file: plan, find: 'hasMembers: rng.chance(0.4)', replace: 'hasMembers: rng.chance(1)' }],
    patches: [
      {
        file: requests,
        find: '      generationId: group.generationId,\n      memberId: group.memberId,\n',
        replace: "      generationId: -1,\n      memberId: '',\n",
      },
    ],
  },
  {
    name: 'a response of the old epoch is taken for one of the new',
    rule: 'X3',
    from: 299,
    seedsMax: 300,
    patches: [
      {
        file: transactions,
        find: "if (this.#is('abortOnly')) await Promise.all([this.#records.quiet(), open.offsetCommitsDone]);",
        replace: '',
      },
      {
        file: partition,
        find: '    const { batch } = attempt;\n    const { all, sequencedCount } = this.#queue;\n',
        replace: '    const { all, sequencedCount } = this.#queue;\n    const batch = all[0] ?? attempt.batch;\n',
      },
      { file: partition, find: '    this.#isStopped = true;\n', replace: '    this.outstanding = 0;\n' },
    ],
  },
  {
    name: 'the offset of the last record is committed, not the next one',
    rule: 'X7',
    seedsMax: 50,
    patches: [{ file: consumed, find: 'BigInt(offset) + 1n', replace: 'BigInt(offset)' }],
  },
  {
    name: 'a fence after a commit without a response is reported as an abort',
    rule: 'X5',
    from: 63,
    seedsMax: 1_000,
    given: lateEnds,
    patches: [{ file: session, find: 'const isUnsure = undecided.has(how) &&', replace: 'const isUnsure = false &&' }],
  },
  {
    name: 'a commit with an inconclusive response counts as refused',
    rule: 'X2',
    from: 500_010,
    seedsMax: 300,
    given: movingCoordinators,
    patches: [
      {
        file: coordinators,
        find: 'if (mayBeWritten(operation, classified.action)) this.undecided.add(operation);',
        replace: '',
      },
    ],
  },
  {
    name: 'batches leave before their partition belongs to the transaction',
    rule: 'X4',
    seedsMax: 100,
    patches: [{ file: open, find: 'if (this.#session.requestFields.version === 2) {', replace: 'if (true) {' }],
  },
];
