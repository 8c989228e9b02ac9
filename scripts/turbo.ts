import { createRequire } from 'node:module';
import { compileCache } from './workspaces.ts';

const require = createRequire(import.meta.url);

// Runs turbo without its telemetry and the notice about it. turbo.json has no such setting, and `NAME=value command` fails in Windows's shell.
process.env.TURBO_TELEMETRY_DISABLED = '1';
process.env.TURBO_TELEMETRY_MESSAGE_DISABLED = '1';
process.env.NODE_COMPILE_CACHE = compileCache;
// The launcher reads this process's arguments, forwards its signals, and sets its exit code.
require('turbo/bin/turbo');
