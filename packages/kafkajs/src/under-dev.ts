import { surroundings } from '@sendonce/foundation';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import type { KafkaConfig } from 'kafkajs-original';
import { copyOfClientConfig } from './client-config.ts';

/**
 * kafkajs's own admin client and consumer use none of our transports. Under `sendonce dev`, this gives them what a transport does there: the
 * login of the development broker, and the refusal of every other.
 */
export function withDevAccess(config: KafkaConfig): KafkaConfig {
  const given = config?.brokers;
  const access = given ? surroundings.kafkaAccess(config) : null;
  if (access === null) return config;
  const brokers = async (): Promise<string[]> => {
    const found = typeof given === 'function' ? await given() : given;
    await createKafkaTransport({ brokers: found }).close();
    return found;
  };
  return { ...copyOfClientConfig(config), ...access, brokers } as unknown as KafkaConfig;
}
