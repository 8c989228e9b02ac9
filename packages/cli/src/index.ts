/** The `sendonce` command. */

export { run } from './program/run.ts';
