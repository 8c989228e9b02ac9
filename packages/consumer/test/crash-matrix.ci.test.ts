import { testCrashes } from './crash-matrix.testkit.ts';

testCrashes(1);
testCrashes(50);
