/** The dead-letter command, and the parts of it that the `sendonce` command shares. */

export { addresseeOf } from '../../failure/addressee.ts';
export { returnedTimes } from '../../failure/own-headers.ts';
export {
  type Blockage,
  blockageIn,
  type Crashes,
  crashesIn,
  encodeSkips,
  type HeldKey,
  type HeldKeys,
  heldKeyFinder,
  heldKeysIn,
  isOfEarlierTopic,
  type Skip,
  skipsIn,
} from '../../partition/commit-metadata.ts';
export { crashesBeforeFailure } from '../../partition/crashes.ts';
export { errorGroupOf, lastErrorsIn } from '../../partition/last-errors.ts';
export { skipGroupOf } from '../../partition/skips.ts';
export { DeadLetterTopic } from '../topics/dead-letters/dead-letter-topic.ts';
export { type Resolution, type Resolutions, resolutionsTopicOf } from '../topics/dead-letters/resolutions.ts';
export { fetchPage, type OffsetRange, type Page, type PageRequest } from '../topics/fetch-page.ts';
export {
  type ConfiguredKafka,
  type Connection,
  type ConnectionFlags,
  connectionFlags,
  connectionOf,
  connectionUsage,
  type Environment,
} from './connection.ts';
export { Copies, type FirstLetter } from './copies.ts';
export { durationMsOf, readTimeoutSeconds } from './duration.ts';
export {
  type DeadLetter,
  deadLetterOf,
  type JsonBytes,
  jsonBytes,
  type Move,
  type MoveReason,
  moveOf,
  timeOf,
} from './entries.ts';
export {
  eventTypeOf,
  maxTypeLength,
  messageTypeOf,
  type TypePlace,
  type TypePlaces,
  typeFieldOf,
} from './event-type.ts';
export { filterOf } from './filter.ts';
export { alignedRows, jsonLine } from './format.ts';
export { kafkaFlagsOf, printable, runProgram, withKafkaOptions } from './parser.ts';
export { runAsProcess } from './process.ts';
export { rewoundCommit, storedOffsetIn } from './rewound-commit.ts';
export { defineDeadLetters, print, runDeadLetters } from './run.ts';
export type { CallLookup, Surroundings } from './surroundings.ts';
