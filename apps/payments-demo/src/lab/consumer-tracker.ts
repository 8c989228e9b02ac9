import type { ConsumerName, SystemEventEmitter, SystemEvents } from '../system/events.ts';
import type { ConsumerView } from './snapshot.ts';

type MessageOutcome = SystemEvents['message-outcome'][0];

interface ConsumerProgress {
  state: ConsumerView['state'];
  /** Records that it has dealt with, each counted once. */
  done: number;
  /** Of these, records of a payment that another record had brought before. */
  sentAgain: number;
  readAgain: number;
  /** Records that it read again without guards, and so handled again. */
  handledAgain: number;
  readonly nextOffsets: Map<number, bigint>;
}

/** Called for each outcome; `isReadAgain`: the record was dealt with before, and only read once more. */
export type OutcomeListener = (outcome: MessageOutcome, isReadAgain: boolean) => void;

/** Keeps what became of the records, by consumer. */
export class ConsumerTracker {
  readonly #progress = new Map<ConsumerName, ConsumerProgress>();
  readonly #listeners: OutcomeListener[] = [];

  constructor(events: SystemEventEmitter) {
    const setState = (consumer: ConsumerName, state: ConsumerView['state']): void => {
      this.#progressOf(consumer).state = state;
    };
    events.on('consumer-started', ({ consumer }) => setState(consumer, 'running'));
    events.on('consumer-crashed', ({ consumer }) => setState(consumer, 'crashed'));
    events.on('consumer-paused', ({ consumer }) => setState(consumer, 'waiting'));
    events.on('consumer-resumed', ({ consumer }) => setState(consumer, 'running'));
    events.on('message-outcome', (outcome) => this.#note(outcome));
  }

  begin(name: ConsumerName): void {
    this.#progressOf(name);
  }

  onOutcome(listener: OutcomeListener): void {
    this.#listeners.push(listener);
  }

  of(consumer: ConsumerName): Readonly<Pick<ConsumerProgress, 'done' | 'sentAgain' | 'readAgain' | 'handledAgain'>> {
    return this.#progress.get(consumer) ?? { done: 0, sentAgain: 0, readAgain: 0, handledAgain: 0 };
  }

  /** @param endOf The offset that a partition's next record gets; `null` where nobody knows. */
  views(endOf: (partition: number) => number | null): ConsumerView[] {
    return Array.from(this.#progress, ([name, { state, nextOffsets }]) => {
      const behind = Array.from(nextOffsets, ([partition, next]) =>
        Math.max(0, (endOf(partition) ?? Number(next)) - Number(next)),
      );
      return { name, state, behind: behind.reduce((sum, records) => sum + records, 0) };
    });
  }

  #progressOf(name: ConsumerName): ConsumerProgress {
    let progress = this.#progress.get(name);
    if (progress === undefined) {
      progress = { state: 'running', done: 0, sentAgain: 0, readAgain: 0, handledAgain: 0, nextOffsets: new Map() };
      this.#progress.set(name, progress);
    }
    return progress;
  }

  #note(outcome: MessageOutcome): void {
    const { consumer, partition, offset, status } = outcome;
    const progress = this.#progressOf(consumer);
    const isReadAgain = offset < (progress.nextOffsets.get(partition) ?? 0n);
    for (const listener of this.#listeners) listener(outcome, isReadAgain);
    if (status === 'in-progress' || status === 'failed') return;
    if (status === 'duplicate' && isReadAgain) {
      progress.readAgain += 1;
      return;
    }
    if (status === 'unchecked' && isReadAgain) {
      progress.handledAgain += 1;
      return;
    }
    progress.done += 1;
    if (status === 'duplicate') progress.sentAgain += 1;
    if (!isReadAgain) progress.nextOffsets.set(partition, offset + 1n);
  }
}
