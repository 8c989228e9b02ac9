import type { Producer, ProducerBatch, ProducerRecord, RecordMetadata } from 'kafkajs-original';
import { unknownOptionCheck } from '../unknown-options.ts';

const checkSend = unknownOptionCheck('send()', ['topic', 'messages', 'acks', 'timeout', 'compression']);
const checkSendBatch = unknownOptionCheck('sendBatch()', ['topicMessages', 'acks', 'timeout', 'compression']);
const checkTopicMessages = unknownOptionCheck('An entry of topicMessages', ['topic', 'messages']);

/** `send` and `sendBatch` of a producer or a transaction. Neither calls the other, since tracers wrap both. */
export function senderOf(
  send: (batch: ProducerBatch) => Promise<RecordMetadata[]>,
  checkUsable: () => void = () => {},
): Pick<Producer, 'send' | 'sendBatch'> {
  // Not `async`: with many callers, promises are most of what a send costs.
  const rejecting =
    <T>(call: (given: T) => Promise<RecordMetadata[]>) =>
    (given: T) => {
      try {
        checkUsable();
        return call(given);
      } catch (error) {
        return Promise.reject(error);
      }
    };
  return {
    send: rejecting((record: ProducerRecord) => {
      checkSend(record);
      const { topic, messages, acks, timeout, compression } = record;
      return send({ acks, timeout, compression, topicMessages: [{ topic, messages }] } as ProducerBatch);
    }),
    sendBatch: rejecting((batch: ProducerBatch) => {
      checkSendBatch(batch);
      if (Array.isArray(batch.topicMessages)) batch.topicMessages.forEach(checkTopicMessages);
      return send(batch);
    }),
  };
}
