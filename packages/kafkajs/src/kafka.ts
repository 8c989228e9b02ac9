import type { KafkaConfig, ProducerConfig } from 'kafkajs-original';
import { readConfig } from './config.ts';
import { committedOffsetsOf, OriginalKafka } from './original.ts';
import { createKafkajsProducer } from './producer.ts';

const configs = new WeakMap<OriginalKafka, KafkaConfig>();

/** kafkajs's client, whose `producer()` returns the sendonce producer. */
export class Kafka extends OriginalKafka {
  constructor(config: KafkaConfig) {
    super(config);
    configs.set(this, { ...config });
  }
}

// Not an override: OpenTelemetry patches the package whose folder is named `kafkajs`. Under pnpm that is the original, and an
// override would hide the patch. Instances of the original class keep their own producer.
const originalProducer = OriginalKafka.prototype.producer;
OriginalKafka.prototype.producer = function producer(this: OriginalKafka, config?: ProducerConfig) {
  const client = configs.get(this);
  if (client === undefined) return originalProducer.call(this, config);
  const logger = this.logger().namespace('Producer');
  return createKafkajsProducer(readConfig(client, config), logger, committedOffsetsOf(this));
};
