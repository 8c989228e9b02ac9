/// <reference path="./original.d.ts" />

/** The parts of kafkajs that the producer uses. Its main module must load later: see `kafka.ts`. */

import errors from 'kafkajs-original/src/errors.js';
import OriginalKafka from 'kafkajs-original/src/index.js';
import Emitter from 'kafkajs-original/src/instrumentation/emitter.js';
import instrumentationEvents from 'kafkajs-original/src/producer/instrumentationEvents.js';
import partitioners from 'kafkajs-original/src/producer/partitioners/index.js';
import protocolErrors from 'kafkajs-original/src/protocol/error.js';
import compression from 'kafkajs-original/src/protocol/message/compression/index.js';

export { Emitter, errors, OriginalKafka };
export const { events } = instrumentationEvents;
export const { DefaultPartitioner, LegacyPartitioner } = partitioners;
export const { createErrorFromCode } = protocolErrors;
export const { Codecs } = compression;

/** Offsets by group, topic and partition. */
export type CommittedOffsets = Map<string, Record<string, Record<number, string>>>;

/** What the consumers of one `Kafka` object consider committed. */
export function committedOffsetsOf(kafka: OriginalKafka): CommittedOffsets {
  const key = Object.getOwnPropertySymbols(kafka).find(({ description }) => description === 'private:Kafka:offsets');
  return Reflect.get(kafka, key!);
}
