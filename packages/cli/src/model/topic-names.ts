export const isRetryName = (topic: string): boolean =>
  !isStateName(topic) && /(^|[._-])retr(y|ies)($|[._\d-])/i.test(topic);

export const isDeadLetterName = (topic: string): boolean =>
  !isStateName(topic) && /(^|[._-])(dlq|dlt|dead[._-]?letters?|parked)($|[._-])/i.test(topic);

/** A leading underscore marks the topics of Kafka and its tools. */
export const isToolName = (topic: string): boolean => topic.startsWith('_');

/** A resolutions topic and a changelog of Kafka Streams are named after what they describe, and must be compacted. */
const isStateName = (topic: string): boolean => /__sendonce-resolutions\.|-changelog$/.test(topic);
