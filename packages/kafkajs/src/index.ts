/** kafkajs with the sendonce producer. The package's entry point is generated from `kafka.ts` by `scripts/bundle-kafkajs.ts`. */

export * from 'kafkajs-original';
export { Kafka } from './kafka.ts';
