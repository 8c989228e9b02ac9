#!/usr/bin/env node
import { ConfigError } from '@sendonce/foundation';
import { runBroker } from './run.ts';

// The program is bundled for start-up time. It includes snappy and lz4, because some clients compress by default.

const { argv, stdout, stderr } = process;
const interrupt = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupt.abort());
try {
  await runBroker(argv.slice(2), { stdout, stderr, interrupt: interrupt.signal });
} catch (error) {
  if (!(error instanceof ConfigError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
