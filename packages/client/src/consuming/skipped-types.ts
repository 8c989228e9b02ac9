/**
 * Warns of a service that starts one consumer for each event type, all in one group. Kafka divides the partitions among them, so with
 * `unknownTypes: 'skip'` each drops the others' events in its own partitions.
 *
 * Several consumers of one group are fine if they do the same job, and their handlers cannot show whether they do. So the warning waits for
 * a certain loss: a consumer skips an event whose type another running consumer of the same client, group and topic declares, and the two
 * have no type in common. With a common type, both may handle only that one, since a handler need not use every type of its definition.
 *
 * @limit Typed topics: Two consumers of one group with `unknownTypes: 'skip'` each drop the other's event types in their own partitions.
 * `SENDONCE_SHARED_GROUP` warns of that only if they belong to one client, and have no event type in common. Handle all types in one
 * `consume`.
 */
import { type DecodeFunction, type Decoder, decodeFunctionOf } from '@sendonce/consumer';
import type { Log } from '../model/log.ts';
import { declaresInstead, unknownTypeOf } from '../typed-topics/declared-types.ts';
import { decoderFor } from './defined-topics.ts';
import type { ConsumeOptions } from './options.ts';
import { subscriptionOf } from './retry-topics.ts';

/**
 * Returns the consumer's decoder, which warns once for each topic and lost event type.
 * @param isRunning Whether the options of any running consumer of the client satisfy a condition.
 */
export function watchingSkips(
  own: ConsumeOptions,
  isRunning: (condition: (other: ConsumeOptions) => boolean) => boolean,
  log: Log,
): DecodeFunction<unknown> {
  const { groupId } = own;
  const decode = decodeFunctionOf(own.decode as Decoder<unknown>);
  const warned = new Set<string>();
  function check(topic: string, error: unknown): void {
    const type = unknownTypeOf(error);
    if (type === null || warned.has(`${topic} ${type.name}`)) return;
    const wants = (other: ConsumeOptions): boolean =>
      other.groupId === groupId && declaresInstead(decoderFor(other.decode, topic), type) && reads(other, topic);
    if (!isRunning(wants)) return;
    warned.add(`${topic} ${type.name}`);
    log(
      `Group "${groupId}" has skipped an event of type "${type.name}" in topic "${topic}", although another of its consumers in this client declares that type. Consumers with one groupId divide the partitions, so each gets only some events. Handle all types in one consume, and then rewind the group to get the skipped events.`,
      { code: 'SENDONCE_SHARED_GROUP', groupId, topic },
    );
  }
  return async (bytes, context) => {
    try {
      return await decode(bytes, context);
    } catch (error) {
      check(context.topic, error);
      throw error;
    }
  };
}

function reads(options: ConsumeOptions, topic: string): boolean {
  return subscriptionOf(options).some((each) => (typeof each === 'string' ? each === topic : topic.search(each) >= 0));
}
