import { runDemo } from './demo.ts';

/** From now on Ctrl-C asks for an orderly end. Before, it ends the process at once, also while a scene keeps it busy. */
function catchInterrupts(): AbortSignal {
  const interruption = new AbortController();
  process.once('SIGINT', () => interruption.abort());
  process.once('SIGTERM', () => interruption.abort());
  return interruption.signal;
}

// `npm run demo | head`: the reader has seen enough.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
  if (process.platform === 'win32') process.exit(0);
  // `process.exit` can deadlock with a busy V8 thread. Node ignores SIGPIPE until its last listener is removed.
  process.on('SIGPIPE', () => {}).removeAllListeners('SIGPIPE');
  process.kill(process.pid, 'SIGPIPE');
});

process.exitCode = await runDemo({
  args: process.argv.slice(2),
  stdin: process.stdin,
  stdout: process.stdout,
  stderr: process.stderr,
  catchInterrupts,
});
