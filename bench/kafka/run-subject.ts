/** One client, one load, one process: `run-subject.ts CLIENT SETUP_AS_JSON LOAD SECONDS`. Prints JSON. */
import { serveTurns } from '../side-by-side/turns.ts';
import { type Load, measure, measureBest } from './load.ts';
import { type SubjectSetup, subjects } from './subjects.ts';
import { warmUp } from './warm-up.ts';

const [name = '', setup = '', given = '', seconds = ''] = process.argv.slice(2);
const start = subjects[name];
if (!start) throw new Error(`There is no client ${name}.`);
const subject = await start(JSON.parse(setup) as SubjectSetup);
await subject.send(); // metadata, producer id, connections
const load = given as Load;
await warmUp(() => measure(subject, load, 1), load === '1');
await serveTurns((ms) => measure(subject, load, ms / 1_000));
console.log(JSON.stringify(await measureBest(subject, load, Number(seconds))));
await subject.close();
process.exit(0);
