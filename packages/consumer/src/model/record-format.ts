import type { DecodeContext, ValueSchema } from './decoder.ts';
/** What a topic definition from `defineTopic` tells the consumer about reading its records. */
export interface RecordFormat {
  /** The topic's rules. The consumer reads only `tombstones`, and passes all of them to the deduplicator with each message. */
  readonly rules: { readonly tombstones: 'skip' | 'handle' | undefined; readonly [field: string]: unknown };
  /** Returns the functions that parse and validate one record's value. If `parse` is absent, the value is parsed as JSON. */
  readerFor(
    bytes: Buffer | null,
    context: DecodeContext,
  ): { readonly parse?: () => unknown; readonly validate: ValueSchema<unknown>['~standard']['validate'] };
}

/** Returns the format of a topic definition, or `null` if `decoder` is something else. */
export function recordFormatIn(decoder: unknown): RecordFormat | null {
  return Object(decoder)[Symbol.for('sendonce.topic-definition')] ?? null;
}
