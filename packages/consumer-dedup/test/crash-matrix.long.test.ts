import { testCrashes } from './crash-matrix.testkit.ts';

testCrashes('pglite');
testCrashes('redis-cluster');
