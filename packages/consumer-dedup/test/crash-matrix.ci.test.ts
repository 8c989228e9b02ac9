import { testCrashes } from './crash-matrix.testkit.ts';

testCrashes('postgres');
