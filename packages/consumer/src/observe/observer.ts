import { inOneLine } from '@sendonce/producer-core/transport';
import type { ConsumerEvent, ConsumerLogger, EventHooks } from './events.ts';

const lineMax = 2_000;

/**
 * Calls hooks and the logger, and ignores their errors. Log text may quote records, brokers and
 * other members, so it is kept to one line (see `SECURITY.md`).
 */
export class Observer {
  readonly #hooks: EventHooks;
  readonly #logger: ConsumerLogger | undefined;

  constructor(hooks: EventHooks, logger: ConsumerLogger | undefined) {
    this.#hooks = hooks;
    this.#logger = logger;
  }

  event(event: ConsumerEvent): void {
    this.#guard(() => this.#hooks.onEvent?.(event));
  }

  info(message: string): void {
    this.#guard(() => this.#logger?.info(inOneLine(message, lineMax)));
  }

  /** Without a logger, warnings go to `process.emitWarning`. */
  warn(message: string, code: string): void {
    const line = inOneLine(message, lineMax);
    if (this.#logger === undefined) process.emitWarning(line, { type: 'SendonceWarning', code });
    else this.#guard(() => this.#logger!.warn(line));
  }

  #guard(call: () => unknown): void {
    try {
      const returned = call();
      if (returned instanceof Promise) returned.catch(() => {});
    } catch {
      // A failing hook must not affect the consumer.
    }
  }
}
