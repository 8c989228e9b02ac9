/**
 * By release, the places where two releases contradict each other, so that no API can satisfy both. The later release stands, and the
 * upgrade page lists each entry. Only a security correction justifies a new one.
 */
export const acceptedBreaks: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '2f09c81': {
    'ProducerStats.producerId': 'A bigint, or -1n, became a string or null so that stats can be serialized as JSON.',
    'ProducerPool.stats()': 'A pool is a Producer, so it returns one ProducerStats and not an array.',
    'RecordMetadata.[inspect]': 'It is plain data, which util.inspect shows without a hook.',
    'Conflict.error': 'Security correction: a conflict is not skipped, and carries the error to throw.',
    'committable()': 'Security correction: the offset of a conflict is not committable.',
  },
};
