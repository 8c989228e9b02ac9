/** The entry point for topic definitions alone, for a module that several services share. It loads no Kafka or database code. */

export type { CodecContext } from './model/wire-format.ts';
export { defineTopic } from './typed-topics/define-topic.ts';
export type {
  AnyTopicDefinition,
  DefineTopicOptions,
  EventFields,
  EventOf,
  EventOptions,
  EventSchema,
  EventSchemas,
  EventsWith,
  EventUnion,
  FieldsOf,
  Tagged,
  TaggedUnlessOwn,
  TopicCodec,
  TopicDedup,
  TopicDefinition,
  TypeSource,
} from './typed-topics/types.ts';
