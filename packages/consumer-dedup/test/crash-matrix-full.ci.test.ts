import { testCrashes } from './crash-matrix.testkit.ts';

testCrashes('memory');
testCrashes('pglite');
testCrashes('redis');
testCrashes('redis-cluster');
