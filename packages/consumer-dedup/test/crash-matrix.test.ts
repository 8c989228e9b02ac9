import { testCrashes } from './crash-matrix.testkit.ts';

testCrashes('memory');
testCrashes('postgres');
testCrashes('redis');
