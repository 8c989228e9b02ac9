/**
 * One client in a process: `run-subject.ts CLIENT [SETUP_AS_JSON]`. With a setup, it stays in that group until it is killed, and prints each
 * value on a line. Without one, it reads a backlog whenever its parent asks.
 */
import { serveTurns } from '../side-by-side/turns.ts';
import { type ReadRequest, readBacklog } from './read-backlog.ts';
import { type ConsumeSetup, subjects } from './subjects.ts';

const [name = '', setup] = process.argv.slice(2);
const start = subjects[name];
if (start === undefined) throw new Error(`There is no client ${name}.`);

if (setup === undefined) await serveTurns((request: ReadRequest) => readBacklog(start, request));
else await start(JSON.parse(setup) as ConsumeSetup, (value) => void process.stdout.write(`${value}\n`));
