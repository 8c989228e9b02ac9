import { causesOf, messageOf } from '@sendonce/foundation';

const patterns = {
  topic: /TOPIC_AUTHORIZATION_FAILED|^Not authorized to read topic/,
  group: /GROUP_AUTHORIZATION_FAILED/,
  any: /_AUTHORIZATION_FAILED|^Not authorized to read topic/,
};

/**
 * Whether Kafka refused a request because an ACL is missing. Some such errors are marked retriable, since a consumer retries until an
 * operator grants the permission. A tool reports them at once, since its operator is waiting for it.
 */
export function isForbidden(thrown: unknown, resource: keyof typeof patterns = 'any'): boolean {
  return [thrown, ...causesOf(thrown)].some((error) => patterns[resource].test(messageOf(error)));
}
