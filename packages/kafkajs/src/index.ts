/** kafkajs on the sendonce producer and consumer. `scripts/bundle-kafkajs.ts` adds every other export of kafkajs to the built package. */

export { Kafka } from './kafka.ts';
