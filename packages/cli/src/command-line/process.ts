import type { Surroundings } from './surroundings.ts';

/** The signals besides SIGINT, SIGTERM and SIGHUP that end a process by default, and that neither Node.js nor a profiler uses. */
const endingSignals = 'SIGQUIT SIGUSR2 SIGALRM SIGVTALRM SIGXCPU SIGPWR SIGIO SIGABRT SIGBREAK'.split(' ');

/** Runs a program with this process's arguments, streams and signals, and ends the process with its exit code. */
export async function runAsProcess(
  program: (argv: readonly string[], surroundings: Surroundings) => Promise<number>,
): Promise<void> {
  const interrupt = new AbortController();
  // Each listener runs only once, so that sending the signal again ends the process immediately.
  for (const signal of ['SIGINT', 'SIGTERM', ...endingSignals]) process.once(signal, () => interrupt.abort());
  // The SIGHUP listener stays, because a closing terminal sends that signal twice: through the shell and through the kernel.
  process.on('SIGHUP', () => interrupt.abort());
  const { argv, env: environment, stdout, stderr } = process;
  const exitCode = await program(argv.slice(2), { environment, stdout, stderr, interrupt: interrupt.signal });
  // Exit explicitly once the output is flushed, since requests to a broker that does not respond would keep the process alive.
  stdout.write('', () => stderr.write('', () => process.exit(exitCode)));
}
