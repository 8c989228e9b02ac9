/** A test run that prints its database's URL, and then waits to be killed. */
import { createTestBed } from '../src/index.ts';

console.log((await createTestBed({ postgres: process.env.BED_URL }).database()).url);
process.stdin.resume();
