/** The second argument of a codec's `encode` and `decode`. */
export interface CodecContext {
  /** The record's topic. For an event in a retry topic, this is its original topic. */
  readonly topic: string;
  /** The last value of each header. `encode` may change them. */
  readonly headers: Record<string, Buffer | string | undefined>;
}

/** The steps that `publish` still has to apply to an event from `defineTopic`: the headers to write, and the codec to run. */
export interface WireFormat {
  readonly typeHeader: readonly [name: string, type: string] | undefined;
  readonly keyHeader: string | undefined;
  readonly encode: ((value: object, context: CodecContext) => unknown) | undefined;
}

/**
 * The property under which an event carries its `WireFormat`. The symbol is global, since the module that defines a topic may have its own
 * copy of this package.
 */
export const wireFormat: unique symbol = Symbol.for('sendonce.wire-format');

export function wireFormatOf(event: unknown): WireFormat | undefined {
  return Object(event)[wireFormat];
}

/** The property that marks the value of an event whose topic has a `dedup.key`. It is not enumerable, so that tests can compare events. */
export const hasDedupKey: unique symbol = Symbol.for('sendonce.has-dedup-key');
