import { testCrashes } from './crash-matrix.testkit.ts';

testCrashes(50);
