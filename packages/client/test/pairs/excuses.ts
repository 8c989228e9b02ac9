/**
 * Everything that the oracle accepts short of "once, in order, and without a warning". Each excuse quotes the manual, and a test looks the
 * quote up. So the oracle cannot excuse what users have not been told.
 */
import { type Case, hasStore, type Row } from './dimensions.ts';

export type Deviation =
  | 'repeated requests'
  | 'repeated follow-ups'
  | 'overtaken retries'
  | 'overtaken dead letters'
  | 'unnoticed conflicts'
  | 'recounted duplicates'
  | 'recounted conflicts'
  | `SENDONCE_${string}`;

interface Excuse {
  readonly allows: Deviation;
  /** The excuse applies if this holds for the row before or after the restart. */
  readonly when: (row: Row) => boolean;
  readonly page: string;
  readonly quote: string;
}

const hasNoTransaction = (row: Row): boolean => row.store !== 'postgres';
const recordsNoCalls = (row: Row): boolean => row.store === 'off' || row.store === 'none';
const warning = (code: `SENDONCE_${string}`, when: Excuse['when']): Excuse => ({
  allows: code,
  when,
  page: 'reference/errors.md',
  quote: `### \`${code}\``,
});

export const excuses: readonly Excuse[] = [
  {
    allows: 'repeated requests',
    when: recordsNoCalls,
    page: 'guide/guarantees.md',
    quote: 'repeat after a restart, in a retry topic and for a duplicate, with **the same call key**',
  },
  {
    allows: 'repeated follow-ups',
    when: hasNoTransaction,
    page: 'guide/guarantees.md',
    quote: 'repeat after a failed run, with **the same idempotency key**',
  },
  {
    allows: 'overtaken retries',
    when: (row) => row.failure === 'retryTopics',
    page: 'guide/failures.md',
    quote: 'If order does not matter, even within a record key, replace `attempts` with `retryDelaysMs',
  },
  {
    allows: 'overtaken dead letters',
    when: (row) => row.failure !== 'forever',
    page: 'guide/failures.md',
    quote: 'Each returns to the end of its original partition',
  },
  {
    allows: 'unnoticed conflicts',
    when: (row) => row.fingerprint === 'off',
    page: 'reference/other-topics.md',
    quote: '`fingerprint: false` avoids all such conflicts, but cannot detect a changed value',
  },
  {
    allows: 'recounted duplicates',
    when: (row) => row.delivery === 'batch',
    page: 'reference/metrics.md',
    quote: 'reports the duplicates behind the failed event again',
  },
  {
    allows: 'recounted conflicts',
    when: hasStore,
    page: 'reference/metrics.md',
    quote: 'A conflict counts again if its partition moves before it is dead-lettered',
  },
  // The stories share a process, and each creates several clients.
  warning('SENDONCE_PRODUCER_CHURN', () => true),
  warning('SENDONCE_CAUGHT_ERROR', (row) => row.write === 'autosave'),
  warning('SENDONCE_POSITION_KEY', (row) => row.key === 'position'),
  warning('SENDONCE_CALLS_NOT_RECORDED', (row) => row.call && recordsNoCalls(row)),
  warning('SENDONCE_SHARING_STOPPED', (row) => row.delivery === 'shared' && (row.call || row.session === 'timeout')),
];

export const isExcused = (given: Case, deviation: Deviation): boolean =>
  excuses.some(({ allows, when }) => allows === deviation && (when(given.before) || when(given.after)));
