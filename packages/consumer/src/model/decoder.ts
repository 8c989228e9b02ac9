import type { MessageHeaders } from './message.ts';

/** What a decoder is told about the record whose value it decodes. */
export interface DecodeContext {
  /** The record's topic or, for a message in a retry topic, its original topic. */
  readonly topic: string;
  readonly key: Buffer | null;
  readonly headers: MessageHeaders;
}

/**
 * Decodes a value, which is `null` for a tombstone. A throw or rejection means that the value is invalid, unless the error is from a
 * network or HTTP request or has `retriable: true`: then the message waits.
 */
export type DecodeFunction<Value> = (value: Buffer | null, context: DecodeContext) => Value | PromiseLike<Value>;

/** A problem that a {@link ValueSchema} found. */
export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** What a {@link ValueSchema} returns. */
export type SchemaResult<Value> =
  { readonly value: Value; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

/** The part of a Standard Schema (https://standardschema.dev) that the consumer uses. Zod, Valibot and ArkType schemas fit. */
export interface ValueSchema<Value> {
  readonly '~standard': {
    readonly version: 1;
    readonly validate: (value: unknown) => SchemaResult<NoInfer<Value>> | Promise<SchemaResult<NoInfer<Value>>>;
    readonly types?: { readonly output: Value } | undefined;
  };
}

/** The `decode` option: a function of the bytes, or a schema for JSON values. */
export type Decoder<Value> = ValueSchema<Value> | DecodeFunction<Value>;
