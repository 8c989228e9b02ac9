import { describe } from 'vitest';
import { startRealKafka } from './clusters.testkit.ts';
import { testOneBroker } from './one-broker.testkit.ts';

describe('one real Kafka broker', () => testOneBroker(startRealKafka));
