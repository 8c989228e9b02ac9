import { testConformance } from './conformance.testkit.ts';
import { pglite } from './environments/pglite.ts';

testConformance(pglite);
