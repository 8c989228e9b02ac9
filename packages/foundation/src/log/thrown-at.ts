import { SendonceError, TransportError } from '../errors/errors.ts';
import { causesOf } from '../errors/thrown.ts';
import { loggedError } from './logged-error.ts';

const errorsMax = 3;
const framesMax = 4;
const libraryFrame = /[\\/]node_modules[\\/]|[ (]node:/;

/**
 * Says where the application's errors among `thrown` and its causes arose, or returns `null` if there are none. Their messages are left out,
 * since the log line has them in redacted form.
 */
export function thrownAt(thrown: unknown): string | null {
  try {
    const chain = [thrown, ...causesOf(thrown)];
    // The causes of a transport's error come from sockets, and not from the application.
    const end = chain.findIndex((error) => error instanceof TransportError);
    const foreign = chain.slice(0, end < 0 ? undefined : end).filter((error) => !(error instanceof SendonceError));
    return foreign.flatMap(traceOf).slice(0, errorsMax).join('\nCaused by ') || null;
  } catch {
    // `instanceof` throws for a revoked proxy.
    return null;
  }
}

/** Returns the error's name, the frame that threw it, and the application's frames that led there. */
function traceOf(error: unknown): string[] {
  const [name, ...frames] = loggedError(error, '').stack.split('\n');
  const shown = frames.filter((frame, at) => at === 0 || !libraryFrame.test(frame)).slice(0, framesMax);
  return shown.length === 0 ? [] : [[name, ...shown].join('\n')];
}
