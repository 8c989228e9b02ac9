import { type DecodeFunction, type Decoder, decodeFunctionOf } from '@sendonce/consumer';
import { type RecordFormat, recordFormatIn } from '@sendonce/consumer/internal';
import { ConfigError } from '@sendonce/foundation';
import { isTopicDefinition } from '../typed-topics/define-topic.ts';
import type { AnyTopicDefinition } from '../typed-topics/types.ts';

interface Given {
  readonly topics: unknown;
  readonly decode?: Decoder<unknown> | undefined;
  readonly unknownTypes?: unknown;
}

/**
 * Maps each `decode` function that `withDefinedTopics` has built to what it delegates to: the topic definitions and the user's `decode`.
 */
const decodersBehind = new WeakMap<object, readonly unknown[]>();

/** Returns the deduplication and tombstone rules of every topic definition that this `decode` option uses. */
export function topicRulesOf(decode: object | undefined): RecordFormat['rules'][] {
  return (decodersBehind.get(decode ?? {}) ?? [decode]).flatMap((each) => recordFormatIn(each)?.rules ?? []);
}

/** Returns the definition or other decoder to which this `decode` option passes a topic's records. */
export function decoderFor(decode: object | undefined, topic: string): unknown {
  const decoders = decodersBehind.get(decode ?? {}) ?? [decode];
  return decoders.find((each) => isTopicDefinition(each) && each.name === topic) ?? decoders.at(-1);
}

/**
 * Replaces the definitions in `topics` with their names, and decodes each message by its source topic. The other topics keep `decode`.
 * @throws {ConfigError}
 */
export function withDefinedTopics<Options extends Given>(options: Options): Options {
  const entries: readonly unknown[] = [options.topics].flat();
  const definitions = new Map<string, AnyTopicDefinition>();
  for (const definition of entries.filter(isTopicDefinition)) {
    if ((definitions.get(definition.name) ?? definition) !== definition)
      throw new ConfigError(`Option topics has two definitions of "${definition.name}". Merge them.`, ['topics']);
    definitions.set(definition.name, definition);
  }
  if (definitions.size === 0) {
    if (options.unknownTypes === undefined || isTopicDefinition(options.decode)) return options;
    throw new ConfigError('Option unknownTypes needs a topic from defineTopic.', ['unknownTypes']);
  }
  if (options.decode !== undefined && entries.every(isTopicDefinition)) {
    const problem = 'Options topics and decode conflict: a topic from defineTopic has its own schemas. Remove decode.';
    throw new ConfigError(problem, ['topics', 'decode']);
  }
  const decoders = new Map(Array.from(definitions, ([name, each]) => [name, decodeFunctionOf(each)]));
  const ofOthers = decodeFunctionOf(options.decode ?? ((bytes) => bytes));
  const decode: DecodeFunction<unknown> = (bytes, context) => (decoders.get(context.topic) ?? ofOthers)(bytes, context);
  decodersBehind.set(decode, [...definitions.values(), options.decode]);
  return { ...options, topics: entries.map((each) => (isTopicDefinition(each) ? each.name : each)), decode };
}
