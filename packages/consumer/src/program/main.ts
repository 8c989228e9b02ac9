#!/usr/bin/env node
import { run } from './run.ts';

const interrupt = new AbortController();
// Once: a second signal ends the process at once.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupt.abort());
const { argv, env: environment, stdout, stderr } = process;
const exitCode = await run(argv.slice(2), { environment, stdout, stderr, interrupt: interrupt.signal });
// Requests to a broker that does not respond would keep the process alive.
stderr.write('', () => process.exit(exitCode));
