import { describe } from 'vitest';
import { startReferenceBroker } from './clusters.testkit.ts';
import { testOneBroker } from './one-broker.testkit.ts';

describe('one in-memory broker', () => testOneBroker(startReferenceBroker));
