/** The dead-letter command, and the parts of it that the `sendonce` command shares. */

export {
  type Connection,
  type ConnectionFlags,
  connectionFlags,
  connectionOf,
  connectionUsage,
  type Environment,
} from './connection.ts';
export { alignedRows, jsonLine } from './format.ts';
export { runAsProcess } from './process.ts';
export { print, run as runDeadLetters, type Surroundings } from './run.ts';
