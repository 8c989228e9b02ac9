import {
  type AnyLogger,
  type AnyWarningCode,
  inOneLine,
  type LogDetails,
  log,
  type Runtime,
} from '@sendonce/foundation';
import type { ConsumerEvent } from './events.ts';
import { LifecycleLog } from './lifecycle-log.ts';

const lineMax = 2_000;

interface ObserverOptions {
  readonly groupId: string;
  readonly runtime: Runtime;
  /** The application's hooks, wrapped so that they never throw. */
  readonly hooks: { onEvent(event: ConsumerEvent): void };
  readonly logger: AnyLogger | undefined;
}

/**
 * Calls hooks and the logger, and ignores their errors. Log text may quote records, brokers and
 * other members, so it is kept to one line (see `SECURITY.md`).
 */
export class Observer {
  readonly #options: ObserverOptions;
  readonly #lifecycle: LifecycleLog | null;

  /** With `hasDriver`, rebalances and shutdown are not logged: a `Driver`, such as the KafkaJS alias, logs those itself. */
  constructor(options: ObserverOptions, hasDriver = false) {
    this.#options = options;
    this.#lifecycle = hasDriver ? null : new LifecycleLog(options.runtime);
  }

  event(event: ConsumerEvent): void {
    const line = this.#lifecycle?.lineOf(event);
    if (line) this.info(line);
    this.#options.hooks.onEvent(event);
  }

  stateChanged(state: 'closing' | 'closed'): void {
    if (this.#lifecycle !== null) this.info(`The consumer is ${state}.`);
  }

  info(message: string, details: LogDetails = {}): void {
    this.#log('info', message, details);
  }

  /** Logs a warning. Without a logger, it goes to `process.emitWarning`. */
  warn(message: string, code: AnyWarningCode, details: LogDetails = {}): void {
    this.#log('warn', message, { code, ...details });
  }

  #log(level: 'info' | 'warn', message: string, details: LogDetails): void {
    log(this.#options.logger, level, inOneLine(message, lineMax), { groupId: this.#options.groupId, ...details });
  }
}
