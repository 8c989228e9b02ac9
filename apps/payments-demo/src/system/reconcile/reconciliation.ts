/** What the parts of the system know, as it was read from each. */
export interface Books {
  /** What clients asked for. */
  readonly requests: readonly {
    readonly key: string;
    readonly paymentId: string;
    readonly isAccepted: boolean;
    /** Or on its way to Kafka without one. */
    readonly isInOutbox?: boolean;
  }[];
  /** Every record of the log; `isPast`: the consumer committed an offset behind it. */
  readonly records: readonly {
    readonly paymentId: string | null;
    readonly isPastLedger: boolean;
    readonly isPastNotifications: boolean;
  }[];
  /** By payment: how many entries, and their sum. */
  readonly entries: ReadonlyMap<string, { readonly count: number; readonly sumMinor: number }>;
  readonly refused: ReadonlySet<string>;
  readonly notifications: ReadonlyMap<string, number>;
  /** By payment: how often the provider charged it. Earlier releases applied payments without a charge. */
  readonly charges: ReadonlyMap<string, number>;
  /** Of all entries; zero, or the ledger is wrong. */
  readonly ledgerSumMinor: number;
  /** Accounts whose balance is not the sum of their entries. */
  readonly wrongBalances: readonly string[];
  /** Null where brokers don't show it. */
  readonly batchesRecognised: number | null;
}

export type DifferenceKind =
  /** Accepted, and neither in the outbox nor in the log: lost. */
  | 'accepted-not-stored'
  /** The ledger went past its record without applying it. */
  | 'stored-not-applied'
  | 'applied-twice'
  | 'applied-not-stored'
  | 'entries-not-balanced'
  | 'stored-not-notified'
  | 'charged-twice'
  | 'notified-twice';

export interface Difference {
  readonly paymentId: string;
  /** Null for a payment that nobody asked for. */
  readonly key: string | null;
  readonly kind: DifferenceKind;
}

/** What went wrong, in numbers. With the guards on, all are 0. */
export interface Harm {
  /** Accepted, and neither in Kafka nor on the way there. */
  readonly missing: number;
  /** Each counts those beyond a payment's first. */
  readonly extraCharges: number;
  readonly extraBookings: number;
  readonly extraEmails: number;
}

export interface Reconciliation {
  /** Payments that the API has confirmed, or will confirm when the client retries. */
  readonly accepted: number;
  /** Requested from a release without an outbox, and not accepted so far. */
  readonly pending: number;
  /** Of those, payments that were stored all the same, and so are applied. */
  readonly pendingStored: number;
  readonly recordsInLog: number;
  /** Different payments among them. */
  readonly paymentsInLog: number;
  /** Applied by the ledger. */
  readonly applied: number;
  /** Put aside by the ledger, with a reason. */
  readonly refused: number;
  readonly charged: number;
  readonly notified: number;
  /** In the outbox, or in the log and not read so far. */
  readonly waitingForLedger: number;
  readonly waitingForNotification: number;
  /** Batches that came again and that a broker recognised by their numbers; null where that can't be seen. */
  readonly duplicatesCaughtByBroker: number | null;
  /** Records that repeat a payment of the log, stored again by another session: passed over because of their key. */
  readonly duplicatesCaughtByKey: number;
  readonly ledgerSumMinor: number;
  readonly wrongBalances: readonly string[];
  /** One for each way in which a payment differs between the books. */
  readonly differences: readonly Difference[];
  readonly harm: Harm;
  /** No difference, and the ledger's sum and balances are right. */
  readonly isBalanced: boolean;
}

interface Stored {
  records: number;
  isPastLedger: boolean;
  isPastNotifications: boolean;
}

/** Compares the books. What is on its way is not a difference; it is counted as waiting. */
export function reconcileBooks(books: Books): Reconciliation {
  const stored = storedPayments(books.records);
  const keys = new Map(books.requests.map(({ paymentId, key }) => [paymentId, key]));
  const differences: Difference[] = [];
  const differs = (paymentId: string, kind: DifferenceKind): void =>
    void differences.push({ paymentId, key: keys.get(paymentId) ?? null, kind });

  // A payment that is in the log may be sent again until its row has left the outbox.
  const inOutbox = new Set(books.requests.filter(({ isInOutbox }) => isInOutbox).map(({ paymentId }) => paymentId));
  for (const { paymentId, isAccepted } of books.requests) {
    if (isAccepted && !stored.has(paymentId) && !inOutbox.has(paymentId)) differs(paymentId, 'accepted-not-stored');
  }
  const forLedger = new Set(inOutbox);
  const forNotification = new Set(inOutbox);
  let caughtByKey = 0;
  for (const [paymentId, { records, isPastLedger, isPastNotifications }] of stored) {
    const isDealtWith = books.entries.has(paymentId) || books.refused.has(paymentId);
    if (isDealtWith) caughtByKey += records - 1;
    else if (isPastLedger) differs(paymentId, 'stored-not-applied');
    else forLedger.add(paymentId);
    if (books.notifications.has(paymentId)) continue;
    if (isPastNotifications) differs(paymentId, 'stored-not-notified');
    else forNotification.add(paymentId);
  }
  for (const [paymentId, { count, sumMinor }] of books.entries) {
    if (!stored.has(paymentId)) differs(paymentId, 'applied-not-stored');
    if (count > 2) differs(paymentId, 'applied-twice');
    if (sumMinor !== 0 || count < 2) differs(paymentId, 'entries-not-balanced');
  }
  for (const [paymentId, times] of books.charges) if (times > 1) differs(paymentId, 'charged-twice');
  for (const [paymentId, times] of books.notifications) if (times > 1) differs(paymentId, 'notified-twice');

  const pending = books.requests.filter(({ isAccepted }) => !isAccepted);
  return {
    accepted: books.requests.length - pending.length,
    pending: pending.length,
    pendingStored: pending.filter(({ paymentId }) => stored.has(paymentId)).length,
    recordsInLog: books.records.length,
    paymentsInLog: stored.size,
    applied: books.entries.size,
    refused: books.refused.size,
    charged: books.charges.size,
    notified: books.notifications.size,
    waitingForLedger: forLedger.size,
    waitingForNotification: forNotification.size,
    duplicatesCaughtByBroker: books.batchesRecognised,
    duplicatesCaughtByKey: caughtByKey,
    ledgerSumMinor: books.ledgerSumMinor,
    wrongBalances: books.wrongBalances,
    differences,
    harm: {
      missing: differences.filter(({ kind }) => kind === 'accepted-not-stored').length,
      extraCharges: beyondTheFirst(books.charges.values()),
      extraBookings: beyondTheFirst(Array.from(books.entries.values(), ({ count }) => Math.ceil(count / 2))),
      extraEmails: beyondTheFirst(books.notifications.values()),
    },
    isBalanced: differences.length === 0 && books.ledgerSumMinor === 0 && books.wrongBalances.length === 0,
  };
}

function beyondTheFirst(counts: Iterable<number>): number {
  return [...counts].reduce((sum, times) => sum + Math.max(0, times - 1), 0);
}

function storedPayments(records: Books['records']): Map<string, Stored> {
  const stored = new Map<string, Stored>();
  for (const { paymentId, isPastLedger, isPastNotifications } of records) {
    if (paymentId === null) continue;
    const known = stored.get(paymentId);
    if (known === undefined) stored.set(paymentId, { records: 1, isPastLedger, isPastNotifications });
    else {
      known.records++;
      known.isPastLedger ||= isPastLedger;
      known.isPastNotifications ||= isPastNotifications;
    }
  }
  return stored;
}
