import type { DifferenceKind, Harm, Reconciliation } from '../system/reconcile/reconciliation.ts';
import type { AuditView } from './snapshot.ts';
import { count } from './words.ts';

export type AuditResult = Pick<AuditView, 'status' | 'summary'>;

export interface AuditorOptions {
  readonly reconcile: () => Promise<Reconciliation>;
  /** Whether something is on its way that is known of. */
  readonly isBusy: () => boolean;
  readonly onChange: () => void;
}

const quietMs = 150;
/** Reconciling reads all there is: it takes at most a quarter of the time, however much that becomes. */
const pausePerDuration = 3;

/** Reconciles the books after everything that happens, once it is quiet, and now and then while it is not. */
export class Auditor {
  readonly #options: AuditorOptions;
  #timer: NodeJS.Timeout | null = null;
  #isRunning = false;
  #isStale = false;
  #isClosed = false;
  #notBeforeMs = 0;
  #last: Reconciliation | null = null;
  #firstHarm: Harm | null = null;
  #failure: string | null = null;

  constructor(options: AuditorOptions) {
    this.#options = options;
  }

  get result(): AuditResult {
    if (this.#failure !== null) return { status: 'settling', summary: `The books can’t be read now: ${this.#failure}` };
    const last = this.#last;
    if (last === null) return { status: 'waiting', summary: 'Nothing was sent so far.' };
    if (last.differences.length > 0 || !last.isBalanced) return { status: 'differs', summary: differenceText(last) };
    if (this.#options.isBusy() || last.waitingForLedger > 0)
      return {
        status: 'settling',
        summary: 'In motion. At the last audit nothing was lost, and nothing applied twice.',
      };
    if (this.#isStale || this.#isRunning)
      return { status: 'settling', summary: 'Everything has arrived. Comparing the books.' };
    if (last.recordsInLog === 0 && last.accepted === 0)
      return { status: 'waiting', summary: 'Nothing was sent so far.' };
    return { status: 'balanced', summary: balanceText(last) };
  }

  /** What has come since the first audit. The books may be older than this run, and than its Kafka. */
  get harm(): Harm {
    const since = (what: keyof Harm): number =>
      Math.max(0, (this.#last?.harm[what] ?? 0) - (this.#firstHarm?.[what] ?? 0));
    return {
      missing: since('missing'),
      extraCharges: since('extraCharges'),
      extraBookings: since('extraBookings'),
      extraEmails: since('extraEmails'),
    };
  }

  /** Something happened: what was found is out of date. */
  changed(): void {
    this.#isStale = true;
    this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  #schedule(): void {
    if (this.#isClosed || this.#timer !== null || this.#isRunning) return;
    const waitMs = Math.max(quietMs, this.#notBeforeMs - performance.now());
    this.#timer = setTimeout(() => void this.#audit(), waitMs);
  }

  async #audit(): Promise<void> {
    this.#timer = null;
    this.#isRunning = true;
    this.#isStale = false;
    const startedAtMs = performance.now();
    try {
      this.#last = await this.#options.reconcile();
      this.#firstHarm ??= this.#last.harm;
      this.#failure = null;
    } catch (error) {
      this.#failure = (error as Error).message;
      this.#isStale = true;
    }
    const endedAtMs = performance.now();
    this.#notBeforeMs = endedAtMs + pausePerDuration * (endedAtMs - startedAtMs);
    this.#isRunning = false;
    if (this.#isStale || (this.#last?.waitingForLedger ?? 0) > 0) this.#schedule();
    this.#options.onChange();
  }
}

function balanceText({
  recordsInLog,
  applied,
  duplicatesCaughtByKey,
  refused,
  pending,
  pendingStored,
}: Reconciliation): string {
  const parts = [`${count(applied, 'payment')} applied`];
  if (duplicatesCaughtByKey > 0) parts.push(`${duplicatesCaughtByKey} caught by the key`);
  if (refused > 0) parts.push(`${refused} put aside`);
  const balance = `Balanced: ${count(recordsInLog, 'record')} in the log = ${parts.join(' + ')}. Every accepted payment is applied exactly once.`;
  if (pending === 0) return balance;
  return `${balance} ${count(pending, 'payment')} not accepted, ${storedText(pending, pendingStored)}: resend asks again.`;
}

function storedText(pending: number, pendingStored: number): string {
  if (pending === 1) return pendingStored === 0 ? 'and not stored' : 'but stored, and applied once';
  return pendingStored === 0 ? 'none of them stored' : `${pendingStored} of them stored, and applied once`;
}

/** Each follows “Payment ID is”. */
const differenceWords: Readonly<Record<DifferenceKind, string>> = {
  'accepted-not-stored': 'accepted but not in Kafka',
  'stored-not-applied': 'in Kafka but not booked',
  'applied-twice': 'booked more than once',
  'applied-not-stored': 'booked but not in Kafka',
  'entries-not-balanced': 'booked with entries that do not balance',
  'stored-not-notified': 'in Kafka but not emailed',
  'charged-twice': 'charged more than once',
  'notified-twice': 'emailed more than once',
};

function differenceText({ differences, ledgerSumMinor, wrongBalances }: Reconciliation): string {
  const byPayment = Map.groupBy(differences, ({ paymentId }) => paymentId);
  const [first] = byPayment;
  if (first !== undefined) {
    const [paymentId, ways] = first;
    const how = ways.map(({ kind }) => differenceWords[kind]).join(', and ');
    return `${count(byPayment.size, 'payment differs', 'payments differ')} between the books. Payment ${paymentId} is ${how}.`;
  }
  if (ledgerSumMinor !== 0) return `The ledger’s sum is ${ledgerSumMinor}, not zero.`;
  return `Balances that are not the sum of their entries: ${wrongBalances.join(', ')}.`;
}
