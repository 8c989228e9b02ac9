import { type AnyLogger, guarded, inOneLine, type LogDetails, log } from '@sendonce/kafka-protocol/common';
import type { ConsumerEvent, EventHooks } from './events.ts';

const lineMax = 2_000;

export interface ObserverOptions {
  readonly groupId: string;
  readonly hooks: EventHooks;
  readonly logger: AnyLogger | undefined;
}

/**
 * Calls hooks and the logger, and ignores their errors. Log text may quote records, brokers and
 * other members, so it is kept to one line (see `SECURITY.md`).
 */
export class Observer {
  readonly #groupId: string;
  readonly #hooks: EventHooks;
  readonly #logger: AnyLogger | undefined;

  constructor({ groupId, hooks, logger }: ObserverOptions) {
    this.#groupId = groupId;
    this.#hooks = hooks;
    this.#logger = logger;
  }

  event(event: ConsumerEvent): void {
    guarded(() => this.#hooks.onEvent?.(event));
  }

  info(message: string, details: LogDetails = {}): void {
    this.#log('info', message, details);
  }

  /** Without a logger, warnings go to `process.emitWarning`. */
  warn(message: string, code: string, details: LogDetails = {}): void {
    this.#log('warn', message, { code, ...details });
  }

  #log(level: 'info' | 'warn', message: string, details: LogDetails): void {
    log(this.#logger, level, inOneLine(message, lineMax), { groupId: this.#groupId, ...details });
  }
}
