import { type AnyLogger, inOneLine, type LogDetails, writeLog } from '@sendonce/kafka-protocol/common';
import { guarded } from '../model/guarded.ts';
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
    this.#log('info', inOneLine(message, lineMax), details);
  }

  /** Without a logger, warnings go to `process.emitWarning`. */
  warn(message: string, code: string, details: LogDetails = {}): void {
    const line = inOneLine(message, lineMax);
    if (this.#logger === undefined) process.emitWarning(line, { type: 'SendonceWarning', code });
    else this.#log('warn', line, { code, ...details });
  }

  #log(level: 'info' | 'warn', line: string, details: LogDetails): void {
    guarded(() => this.#logger && writeLog(this.#logger, level, line, { groupId: this.#groupId, ...details }));
  }
}
