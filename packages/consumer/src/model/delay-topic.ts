import { arrayOf, checkFields, duration, type FieldReader, text } from '@sendonce/producer-core/option-reader';
import { ConfigError } from '@sendonce/producer-core/transport';

/** A topic in which messages that failed lie until they are tried again. */
export interface DelayTopic {
  readonly topic: string;
  /** How long a message lies there, from the time it was written. */
  readonly afterMs: number;
}

const delayTopic: FieldReader<DelayTopic> = (given, field) => {
  checkFields(field, given, ['topic', 'afterMs']);
  const { topic, afterMs } = given as Partial<DelayTopic>;
  return {
    topic: text(topic, `${field}.topic`),
    afterMs: duration(undefined, { minMs: 1 })(afterMs, `${field}.afterMs`),
  };
};

/** Each pause has a topic of its own: the messages of one come due in the order in which they lie there. */
export const delayTopics: FieldReader<readonly DelayTopic[]> = (given, field) => {
  const delays = arrayOf('topics with their pauses', delayTopic)(given, field);
  const twice = delays.find(({ topic }, index) => delays.findIndex((each) => each.topic === topic) < index);
  if (twice === undefined) return delays;
  throw new ConfigError(`${field} names "${twice.topic}" twice: each pause needs a topic of its own.`, [field]);
};
