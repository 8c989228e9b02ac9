import type { Attributes, Context, Span } from '@opentelemetry/api';
import type { BatchInfo, RecordHeaders, RecordMetadata, RecordWatch } from '@sendonce/producer-core';
import { errorTypeOf } from '../error-type.ts';
import { markFailed } from '../failed-span.ts';
import { rowAttributes } from '../relayed-row.ts';
import type { BatchFacts } from './batch-facts.ts';
import { factAttributes, outcomeAttributes } from './delivery-attributes.ts';

/** The callbacks of a record's watch. */
export interface RecordWatchOwner {
  /** The record is in this batch, which is about to leave. */
  joined(record: RecordTrace, batch: BatchInfo): void;
  settled(record: RecordTrace, error: Error | null): void;
  named(attributes: Attributes): Attributes;
  endSpan(span: Span, error: Error | null): void;
}

/** Follows one record from its call to its settlement: its span, and the time it took where that is measured. */
export class RecordTrace implements RecordWatch {
  readonly topic: string;
  readonly headers: RecordHeaders | undefined;
  /** With the span in it. */
  readonly context: Context;
  /** When it was sent, where its duration is measured. */
  readonly timedFromMs: number | null;
  facts: BatchFacts | null = null;
  readonly #owner: RecordWatchOwner;
  #span: Span | null;

  constructor(
    owner: RecordWatchOwner,
    topic: string,
    span: Span | null,
    context: Context,
    headers: RecordHeaders | undefined,
    timedFromMs: number | null,
  ) {
    this.#owner = owner;
    this.#span = span;
    this.topic = topic;
    this.context = context;
    this.headers = headers;
    this.timedFromMs = timedFromMs;
  }

  /** `null` when there is none to show, or it has ended. */
  get span(): Span | null {
    return this.#span;
  }

  onDrained(batch: BatchInfo): void {
    this.#owner.joined(this, batch);
  }

  onSettled(error: Error | null, metadata: RecordMetadata | null): void {
    this.#owner.settled(this, error);
    this.end(error, metadata);
  }

  /** Ends the span, once. */
  end(error: Error | null, metadata: RecordMetadata | null): void {
    const span = this.#span;
    if (span === null) return;
    this.#span = null;
    if (span.isRecording()) {
      span.setAttributes(
        this.#owner.named({
          ...factAttributes(this.facts),
          ...outcomeAttributes(error, metadata, this.facts),
          ...rowAttributes(this.context),
        }),
      );
      if (error !== null) markFailed(span, errorTypeOf(error, this.facts?.lastErrorType));
    }
    this.#owner.endSpan(span, error);
  }
}
