import type { KafkaConfig, ProducerConfig } from 'kafkajs-original';
import { nonRetriable } from './errors.ts';
import { committedOffsetsOf, OriginalKafka } from './original.ts';
import { copyOfClientConfig, readConfig } from './producer/config.ts';
import { createKafkajsProducer } from './producer/producer.ts';

/** A property, which a proxy of the client has too. It holds a function, so that logging the client shows no password. */
const configKey = Symbol('config');

/** kafkajs's client, whose `producer()` returns the sendonce producer. */
export class Kafka extends OriginalKafka {
  constructor(config: KafkaConfig) {
    super(config);
    const copy = copyOfClientConfig(config);
    Reflect.set(this, configKey, () => copy);
  }
}

// Not an override: OpenTelemetry patches the package whose folder is named `kafkajs`. Under pnpm that is the original, and an
// override would hide the patch. Instances of the original class keep their own producer.
const originalProducer = OriginalKafka.prototype.producer;
OriginalKafka.prototype.producer = function producer(this: OriginalKafka, config?: ProducerConfig) {
  const client: KafkaConfig | undefined = Reflect.get(this, configKey)?.();
  if (client === undefined) return originalProducer.call(this, config);
  // kafkajs runs on Node 14, and npm only warns of `engines`.
  const { node } = process.versions;
  if (Number.parseInt(node, 10) < 22)
    throw nonRetriable(`@sendonce/kafkajs requires Node 22.12 or later, not ${node}.`);
  const logger = this.logger().namespace('Producer');
  return createKafkajsProducer(readConfig(client, config), logger, committedOffsetsOf(this));
};
