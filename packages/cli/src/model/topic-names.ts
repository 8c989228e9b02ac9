export const isRetryName = (topic: string): boolean =>
  !isStateName(topic) && /(^|[._-])retr(y|ies)($|[._\d-])/i.test(topic);

export const isDeadLetterName = (topic: string): boolean =>
  !isStateName(topic) && /(^|[._-])(dlq|dlt|dead[._-]?letters?|parked)($|[._-])/i.test(topic);

/** A leading underscore marks the topics of Kafka and its tools. */
export const isToolName = (topic: string): boolean => topic.startsWith('_');

/** A resolutions topic and a changelog of Kafka Streams are named after what they describe, and must be compacted. */
const isStateName = (topic: string): boolean => /__sendonce-resolutions\.|-changelog$/.test(topic);

/**
 * Matches only the names that the client gives the topics of `retryDelaysMs`. A match is left out of its group's lag, which must not
 * happen to an event topic such as `billing.retry-requests`.
 */
export const isClientRetryTopicOf = (group: string, topic: string): boolean =>
  /^(.*)\.retry-\d+$/.exec(topic)?.[1] === group;
