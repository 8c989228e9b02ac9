/** What a codec gets beside the value. */
export interface CodecContext {
  /** For a message in a retry topic, its original topic. */
  readonly topic: string;
  /** The last value of each header. `encode` may change them. */
  readonly headers: Record<string, Buffer | string | undefined>;
}

/** What `publish` has left to do for an event of a defined topic. */
export interface WireFormat {
  readonly typeHeader: readonly [name: string, type: string] | undefined;
  readonly keyHeader: string | undefined;
  readonly encode: ((value: object, context: CodecContext) => unknown) | undefined;
}

/** The event's property. From the global registry, since the module that defines a topic may have its own copy of this package. */
export const wireFormat: unique symbol = Symbol.for('sendonce.wire-format');

export function wireFormatOf(event: unknown): WireFormat | undefined {
  return Object(event)[wireFormat];
}
