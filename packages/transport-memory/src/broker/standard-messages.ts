/** The error messages that Kafka sends when it has nothing more specific. */
export const standardMessages = {
  INVALID_REQUEST:
    'This most likely occurs because of a request being malformed by the client library or the message was sent to an incompatible broker. See the broker logs for more details.',
  UNKNOWN_TOPIC_ID: 'This server does not host this topic ID.',
  UNKNOWN_TOPIC_OR_PARTITION: 'This server does not host this topic-partition.',
} as const;
