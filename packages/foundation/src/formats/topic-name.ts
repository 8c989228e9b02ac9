const topicName = /^(?!\.\.?$)[\w.-]{1,249}$/;

/** Whether Kafka accepts the name. */
export const isTopicName = (name: unknown): name is string => typeof name === 'string' && topicName.test(name);
