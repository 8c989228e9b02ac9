/**
 * Ends every warning that Kafka may have lost records. It is conditional, because a producer or consumer cannot know whether the records
 * came through an outbox, which may be another service's.
 */
export const lossAdvice: string =
  'If the records came through an outbox with the option outbox.keepSentMs, "sendonce outbox verify" on its database lists the missing ones.';
