/** Plans a story's events from its seed. Nothing here depends on what happens in the run. */
import { seededRandom } from '@sendonce/test-services';
import { type Case, ever, hasStore, type Row } from './dimensions.ts';
import { pick, type Random, shuffled } from './random.ts';

export type Course =
  | 'good'
  | 'flaky' // The handler fails in the first attempt.
  | 'poison' // The handler fails until its bug is fixed.
  | 'refused' // The handler throws an UnprocessableError until the replay.
  | 'invalid' // The value does not fit the schema.
  | 'outage' // The provider refuses as many requests as the event has attempts.
  | 'hanging' // The handler's first run outlasts maxTransactionMs.
  | Exclude<Row['others'], 'no'>;

export interface PlannedEvent {
  /** The course and the sequence number, which identify the event in everything that the story observes. */
  readonly name: string;
  readonly course: Course;
  readonly sequence: number;
  readonly topic: 'orders' | 'refunds';
  readonly partition: number;
  readonly recordKey: string;
  readonly tenant: string;
  /** The idempotency key. Tenants and topics reuse each other's. */
  readonly id: string;
  /** How long the handler works, so that concurrent events finish out of order. */
  readonly workMs: number;
}

/** One record of an event. A repeat has the original's fingerprint, and a conflict has another amount. */
export interface Copy {
  readonly event: PlannedEvent;
  readonly kind: 'original' | 'repeat' | 'conflict';
}

export const attempts = 3;
export const retryDelaysMs = [300, 600];
export const partitions = 2;
const recordKeysPerTenant = 6;
const waveCount = 5;

export const topicsOf = (row: Row): PlannedEvent['topic'][] =>
  row.topics === 'one' ? ['orders'] : ['orders', 'refunds'];
export const eventsOf = (copies: readonly Copy[]): PlannedEvent[] => [...new Set(copies.map(({ event }) => event))];

/** Whether the event must have an effect in the end. */
export const isWanted = ({ course }: PlannedEvent): boolean => course !== 'invalid' && !course.startsWith('skipped');

/** Whether the event waits behind a poison event until the fix. */
export function isBlocked(given: Case, event: PlannedEvent, all: readonly PlannedEvent[]): boolean {
  if (!ever(given, 'failure', 'forever', 'holdKeys')) return false;
  const scope = ever(given, 'failure', 'forever') ? 'partition' : 'recordKey';
  return all
    .slice(0, event.sequence)
    .some((earlier) => earlier.course === 'poison' && earlier.topic === event.topic && earlier[scope] === event[scope]);
}

function coursesOf(row: Row, isFirstWave: boolean): Course[] {
  const courses: Course[] = [...Array(6).fill('good'), 'flaky', 'flaky'];
  if (!isFirstWave) courses.push('poison');
  if (isFirstWave && row.session === 'timeout') courses.push('hanging');
  if (row.call) courses.push('outage');
  if (row.failure !== 'forever') courses.push('refused');
  if (row.failure !== 'forever' && row.format !== 'raw') courses.push('invalid');
  if (row.others !== 'no') courses.push(row.others, row.others);
  return courses;
}

function newEvent(row: Row, course: Course, sequence: number, random: Random): PlannedEvent {
  const tenants = row.tenant === 'no' ? ['a'] : ['a', 'b'];
  const scopes = topicsOf(row).flatMap((topic) => tenants.map((tenant) => ({ topic, tenant })));
  const { topic, tenant } = scopes[sequence % scopes.length]!;
  const customer = Math.floor(random() * recordKeysPerTenant);
  return {
    name: `${course}-${sequence}`,
    course,
    sequence,
    topic,
    partition: customer % partitions,
    recordKey: `${tenant}-${customer}`,
    tenant,
    id: `id-${Math.floor(sequence / scopes.length)}`,
    workMs: Math.floor(random() * 15),
  };
}

/** Returns the records of each wave. Only a service that can recognise repeats and conflicts gets any. */
export function planWaves({ before: row, seed }: Case): Copy[][] {
  const random = seededRandom(seed);
  const all: PlannedEvent[] = [];
  return Array.from({ length: waveCount }, (_, wave) => {
    const courses = shuffled(random, coursesOf(row, wave === 0));
    const fresh = courses.map((course, index) => newEvent(row, course, all.length + index, random));
    all.push(...fresh);
    const copies = fresh.map((event): Copy => ({ event, kind: 'original' }));
    if (!hasStore(row) || row.key === 'position') return copies;
    for (const among of [fresh, fresh, all]) copies.push({ event: pick(random, among), kind: 'repeat' });
    if (row.failure !== 'forever')
      copies.push({ event: fresh.find(({ course }) => course === 'good')!, kind: 'conflict' });
    return copies;
  });
}
