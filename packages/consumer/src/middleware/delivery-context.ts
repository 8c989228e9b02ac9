import { addAbortListener } from 'node:events';
import { ConfigError, LazySignalContext, type SignalSource, withSummary } from '@sendonce/foundation';
import type { GroupMetadata, MessageContext } from '../model/handler.ts';
import type { Partition } from '../partition/partition.ts';
import type { Delivery } from './delivery.ts';

/** The context that a handler gets as its second argument. `group` is a getter because the generation may change while the handler runs. */
export class DeliveryContext implements MessageContext {
  readonly signal: AbortSignal;
  readonly attempt: number;
  readonly #partition: Partition;

  constructor(partition: Partition, attempt: number) {
    this.signal = partition.signal;
    this.attempt = attempt;
    this.#partition = partition;
  }

  /**
   * The member's identity. Only a handler that commits offsets in its own Kafka transaction needs it, so this getter also records that the
   * partition's offsets are committed in transactions.
   */
  get group(): GroupMetadata {
    if (this.#partition.handling.worker?.strategy.isInOrder === false) {
      throw withSummary(
        new ConfigError(
          'With concurrency or messagesPerTransaction, a handler cannot commit offsets in a transaction: earlier messages that are still in progress would be skipped. Use handleBatch, or remove that option.',
          ['concurrency', 'messagesPerTransaction'],
        ),
      );
    }
    this.#partition.commits.useTransactions();
    return { ...this.#partition.group };
  }
}

/** Where an {@link ExtendedContext} reads `signal` and `group`. */
class Origins implements SignalSource {
  base: MessageContext | null;
  readonly #source: SignalSource;

  constructor(base: MessageContext, source: SignalSource) {
    this.base = base;
    this.#source = source;
  }

  get signal(): AbortSignal {
    return this.#source.signal;
  }
}

/** A handler's context with further fields. They cannot replace `attempt` or `group`. */
class ExtendedContext extends LazySignalContext<Origins> implements MessageContext {
  declare readonly attempt: number;

  constructor(base: MessageContext, fields: object, source: SignalSource) {
    super(new Origins(base, source));
    const own = this as Record<string, unknown>;
    for (const from of [base, fields] as Record<string, unknown>[])
      for (const name in from) if (name !== 'signal' && name !== 'group') own[name] = from[name];
    this.attempt = base.attempt;
  }

  get group(): GroupMetadata {
    return ExtendedContext.sourceOf<Origins>(this).base?.group as GroupMetadata;
  }

  static withoutGroup(context: ExtendedContext): ExtendedContext {
    ExtendedContext.sourceOf<Origins>(context).base = null;
    return context;
  }
}

/** Returns a copy of a handler's context with `fields`, and with the signal of `source`. It reads neither `signal` nor `group`. */
export function extended(context: MessageContext, fields: object, source: SignalSource = context): MessageContext {
  return new ExtendedContext(context, fields, source);
}

/** Returns a context that serves only one call, so that the client's runner may add to it. The client's handlers have no `group`. */
export function runnersContextOf(context: MessageContext): MessageContext {
  return ExtendedContext.withoutGroup(
    context instanceof ExtendedContext ? context : new ExtendedContext(context, {}, context),
  );
}

/** Returns a copy of the delivery whose context is {@link extended}. */
export function withContext(delivery: Delivery, fields: object, source?: SignalSource): Delivery {
  return { ...delivery, context: extended(delivery.context, fields, source) };
}

/**
 * A signal that aborts as soon as either of two others does, until `end` is called. Nothing is created unless the signal is read.
 * `AbortSignal.any` would retain each derived signal for as long as the partition's signal lives.
 */
export class EitherSignal implements SignalSource {
  readonly #sources: readonly SignalSource[];
  #controller: AbortController | null = null;
  #listeners: Disposable[] | null = [];

  constructor(one: SignalSource, other: SignalSource) {
    this.#sources = [one, other];
  }

  get signal(): AbortSignal {
    if (this.#controller !== null) return this.#controller.signal;
    const controller = new AbortController();
    this.#controller = controller;
    for (const { signal } of this.#sources) {
      const abort = (): void => controller.abort(signal.reason);
      if (signal.aborted) abort();
      else this.#listeners?.push(addAbortListener(signal, abort));
    }
    return controller.signal;
  }

  end(): void {
    for (const listener of this.#listeners ?? []) listener[Symbol.dispose]();
    this.#listeners = null;
  }
}
