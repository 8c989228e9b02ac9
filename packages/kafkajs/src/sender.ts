import type { Producer, ProducerBatch, ProducerRecord, RecordMetadata } from 'kafkajs-original';
import { unknownOptionCheck } from './unknown-options.ts';

const checkSend = unknownOptionCheck('send()', ['topic', 'messages', 'acks', 'timeout', 'compression']);
const checkSendBatch = unknownOptionCheck('sendBatch()', ['topicMessages', 'acks', 'timeout', 'compression']);
const checkTopicMessages = unknownOptionCheck('An entry of topicMessages', ['topic', 'messages']);

/** `send` and `sendBatch` of a producer or a transaction. Neither calls the other, since tracers wrap both. */
export function senderOf(
  send: (batch: ProducerBatch) => Promise<RecordMetadata[]>,
  checkUsable: () => void = () => {},
): Pick<Producer, 'send' | 'sendBatch'> {
  return {
    async send(record: ProducerRecord) {
      checkUsable();
      checkSend(record);
      const { topic, messages, acks, timeout, compression } = record;
      return await send({ acks, timeout, compression, topicMessages: [{ topic, messages }] } as ProducerBatch);
    },
    async sendBatch(batch: ProducerBatch) {
      checkUsable();
      checkSendBatch(batch);
      if (Array.isArray(batch.topicMessages)) batch.topicMessages.forEach(checkTopicMessages);
      return await send(batch);
    },
  };
}
