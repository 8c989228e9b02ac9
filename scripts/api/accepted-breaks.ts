const stats = 'Stats became JSON-serializable: a string or null instead of a bigint.';
const conflict = 'Security correction: a conflict is not skipped. It blocks its partition, and carries the error.';
const storeCalls =
  'Stores written for d08a4e8 rely on this member. Only a program that calls a store itself must add it.';
const storeResults = 'Callers rely on the warnings. A store that resolves to nothing still works at run time.';

/**
 * By release, the lines of the check's output where two releases contradict each other, so that no API can satisfy both, each with its
 * reason. The upgrade page lists them. Only a security correction justifies a new entry.
 */
export const acceptedBreaks: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '2f09c81': {
    'ProducerStats.producerId no longer accepts bigint': stats,
    'ProducerStats.producerId may now be null | string': stats,
    'ProducerPool.stats() may now be ProducerStats': 'A pool is a Producer, so it returns one object and not an array.',
    'RecordMetadata.[inspect] was removed': 'It is plain data, which util.inspect shows without a hook.',
    'Conflict.error is now required': conflict,
    'committable() is no longer Conflict': conflict,
    'TransactionStore.open() no longer accepts void': storeResults,
    'TransactionSettings.leaseMs is now required': storeCalls,
    'StoredOffset.processedFrom is now required': storeCalls,
    'StoredOffset.topicId is now required': storeCalls,
    'StoredOffset.reader is now required': storeCalls,
  },
};
