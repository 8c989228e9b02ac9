import { type ConsumerMessage, type ReplayDeadLettersOptions, retryThenDeadLetter } from '../index.ts';
import { replayRisks } from '../operations/index.ts';
import { returnFrom } from './dead-letters.testkit.ts';
import { SimulatedGroup } from './simulated-group.testkit.ts';

export const compacted = { configs: { 'cleanup.policy': 'compact', 'delete.retention.ms': 0 } };
export const only =
  (...values: string[]) =>
  ({ value }: ConsumerMessage): boolean =>
    values.includes(String(value));

/** The group `ledger`, which dead-letters the values in `failing`. A value's first letter is its key. */
export class Ledger extends SimulatedGroup {
  readonly failing = new Set<string>();
  readonly risks: string[] = [];

  constructor(payments = {}) {
    super(1, { profile: 'kafka-4', topics: { payments, dlq: {}, 'ledger.retry-1': {}, prices: compacted } });
  }

  async start(options = {}) {
    const consumer = await this.consume({
      handle: ({ value }) => (this.failing.has(String(value)) ? Promise.reject(new Error('no')) : undefined),
      onFailure: retryThenDeadLetter({ attempts: 1, producer: await this.producer(), topic: 'dlq' }),
      ...options,
    });
    await consumer.ready();
    return consumer;
  }

  /** A value that ends in `!` fails. */
  async publish(...values: string[]): Promise<void> {
    for (const value of values) {
      if (value.endsWith('!')) this.failing.add(value);
      await this.send([value], 0, { key: value[0] });
    }
    await this.settle();
  }

  settle(): Promise<void> {
    return this.until(() => this.committed() === this.cluster.partition('payments', 0).logEndOffset);
  }

  replay(options: Partial<ReplayDeadLettersOptions> = {}) {
    this.risks.length = 0;
    const logger = { info: () => {}, warn: (line: string) => void this.risks.push(line) };
    return returnFrom(this, 'dlq', undefined, { logger, ...options });
  }

  /** Replays despite every risk, and leaves those in `risks`. */
  replayAnyway(options: Partial<ReplayDeadLettersOptions> = {}) {
    return this.replay({ accept: replayRisks, ...options });
  }

  /** How many dead letters the last replay reported as late. */
  get late(): number {
    return Number(
      /(?<!whether )\b(\d+) dead letters? from "payments" would run after later/.exec(this.risks.join())?.[1] ?? 0,
    );
  }
}
