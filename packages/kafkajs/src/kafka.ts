import type { ConsumerConfig, KafkaConfig, ProducerConfig } from 'kafkajs-original';
import { copyOfClientConfig } from './client-config.ts';
import { type ConsumerSettings, readConsumerConfig } from './consumer/config.ts';
import { createKafkajsConsumer } from './consumer/consumer.ts';
import { stopIdleTimers } from './idle-timers.ts';
import { committedOffsetsOf, OriginalKafka } from './original.ts';
import { withoutPasswordFunction } from './password-function.ts';
import { readConfig } from './producer/config.ts';
import { createKafkajsProducer } from './producer/producer.ts';
import { hooksFor, warnOfUnsupportedTracer } from './tracers.ts';
import { withDevAccess } from './under-dev.ts';

/** The configuration is a property, so that a proxy of the client has it too. A function holds it, so that logging shows no password. */
const configKey = Symbol('config');

/** kafkajs's client, whose `producer()` and `consumer()` run on sendonce. */
export class Kafka extends OriginalKafka {
  constructor(config: KafkaConfig) {
    super(withoutPasswordFunction(withDevAccess(config)));
    const copy = copyOfClientConfig(config);
    Reflect.set(this, configKey, () => copy);
  }
}

/** Returns the client's configuration, or `undefined` for an instance of the original class, which keeps its own producer and consumer. */
const configOf = (kafka: OriginalKafka): KafkaConfig | undefined => Reflect.get(kafka, configKey)?.();

// Not overrides: OpenTelemetry patches the package whose folder is named `kafkajs`. Under pnpm that is the original, and an
// override would hide the patch.
const { producer: originalProducer, consumer: originalConsumer } = OriginalKafka.prototype;

OriginalKafka.prototype.producer = function producer(this: OriginalKafka, config?: ProducerConfig) {
  const client = configOf(this);
  if (client === undefined) return originalProducer.call(this, config);
  warnOfUnsupportedTracer(this);
  const logger = this.logger().namespace('Producer');
  const settings = readConfig(client, config);
  const producer = { ...settings.producer, hooks: hooksFor(this) };
  return createKafkajsProducer({ ...settings, producer }, logger, committedOffsetsOf(this));
};

const loggedFallbacks = new Set<string>();

OriginalKafka.prototype.consumer = function consumer(this: OriginalKafka, config: ConsumerConfig) {
  const client = configOf(this);
  if (client === undefined) return originalConsumer.call(this, config);
  warnOfUnsupportedTracer(this);
  const logger = this.logger().namespace('Consumer');
  let settings: ConsumerSettings;
  try {
    settings = readConsumerConfig(client, config);
  } catch (error) {
    // A configuration that only KafkaJS accepts keeps working on KafkaJS's consumer. For any other, KafkaJS throws its own error here.
    const original = originalConsumer.call(this, config);
    const line = `Group "${config.groupId}" runs on KafkaJS's own consumer: ${(error as Error).message}`;
    if (!loggedFallbacks.has(line)) logger.warn(line);
    loggedFallbacks.add(line);
    return original;
  }
  const consumer = { ...settings.consumer, hooks: hooksFor(this) };
  return createKafkajsConsumer({ ...settings, consumer }, logger, committedOffsetsOf(this));
};

stopIdleTimers();
