import { PartError } from '../system/part-error.ts';
import { SettingsError } from './settings.ts';

export interface Running {
  /** Drains and stops it. */
  close(): Promise<void>;
}

const longestTimerMs = 2 ** 31 - 1;
/** What a shell calls a command that Ctrl-C ended. */
const stoppedStatus = 130;
/** Where it says which one to use. */
const variables = { Postgres: 'DATABASE_URL', Kafka: 'KAFKA_BROKERS', Redis: 'REDIS_URL' } as const;

/**
 * Runs something until the process gets a signal: SIGTERM and SIGINT drain it, a second one ends it at once, and so does the first
 * one before it has started.
 * Sets the exit status: 0 after a clean stop, 1 when it could not start or stop, 2 when it was given arguments (it has none), 130 when
 * it was stopped before it had started.
 */
export async function runUntilStopped(start: () => Promise<Running>): Promise<void> {
  if (refusesArguments()) return;
  const stop = new AbortController();
  let isStarted = false;
  const onSignal = (): void => {
    if (stop.signal.aborted) process.exit(1);
    if (!isStarted) {
      // No request was accepted so far; services that were started end with this process.
      process.stderr.write('Stopped before it had started.\n');
      process.exit(stoppedStatus);
    }
    process.stderr.write('Stopping when the work in progress is done. Once more ends it at once.\n');
    stop.abort();
  };
  process.on('SIGTERM', onSignal).on('SIGINT', onSignal);
  try {
    const running = await start();
    isStarted = true;
    // What runs in processes of its own does not keep this one alive.
    const alive = setInterval(() => {}, longestTimerMs);
    await new Promise<void>((resolve) => {
      stop.signal.addEventListener('abort', () => resolve(), { once: true });
    });
    clearInterval(alive);
    await running.close();
  } catch (error) {
    fail(error);
  }
}

/** Runs something that ends by itself and has nothing to drain. Sets the exit status: 1 when it fails, and 2 when it was given arguments. */
export async function runOnce(work: () => Promise<void>): Promise<void> {
  if (!refusesArguments()) await work().catch(fail);
}

function refusesArguments(): boolean {
  if (process.argv.length <= 2) return false;
  process.stderr.write(
    'It takes no arguments. Settings come from the environment: PORT, LOG_LEVEL, CONSUMERS, and for demo:real KAFKA_BROKERS, DATABASE_URL, REDIS_URL. ' +
      'demo:traces reads OTEL_EXPORTER_OTLP_ENDPOINT.\n',
  );
  process.exitCode = 2;
  return true;
}

function fail(error: unknown): void {
  process.exitCode = 1;
  process.stderr.write(`${explain(error, process.env)}\n`);
}

/** What went wrong, and what to do about it. */
export function explain(error: unknown, environment: Readonly<Record<string, string | undefined>>): string {
  const { code, port } = error as { code?: string; port?: number };
  if (code === 'EADDRINUSE')
    return `Port ${port} is taken. Stop what uses it, or choose another: PORT=8081 (PORT=0 takes any free one).`;
  if (error instanceof SettingsError) return error.message;
  const named = error instanceof PartError ? variables[error.service] : null;
  if (named !== null && environment[named])
    return `The demo could not continue: ${(error as Error).message}. Does ${named} name one that responds?`;
  return `The demo could not continue: ${(error as Error).message}`;
}
