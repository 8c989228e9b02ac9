import type { DecodeContext, ValueSchema } from './decoder.ts';
import { fieldOf } from './thrown.ts';

/** What a topic definition knows beyond its schema. */
export interface RecordFormat {
  /** They travel with each message to the deduplicator, which knows the other fields. */
  readonly rules: { readonly tombstones: 'skip' | 'handle' | undefined; readonly [field: string]: unknown };
  /** Without `parse`, the value is JSON. */
  readerFor(
    bytes: Buffer | null,
    context: DecodeContext,
  ): { readonly parse?: () => unknown; readonly validate: ValueSchema<unknown>['~standard']['validate'] };
}

/** `null` for any other decoder than a topic definition, and for the definitions of earlier releases. */
export function recordFormatIn(decoder: unknown): RecordFormat | null {
  const format: unknown = Object(decoder)[Symbol.for('sendonce.topic-definition')];
  return fieldOf(format, 'rules') === undefined ? null : (format as RecordFormat);
}
