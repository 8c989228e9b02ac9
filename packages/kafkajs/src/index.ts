/** kafkajs with the sendonce producer. `scripts/bundle-kafkajs.ts` adds every other export of kafkajs to the built package. */

export { Kafka } from './kafka.ts';
