import { flushCompileCache } from 'node:module';
import { Socket } from 'node:net';

/**
 * Loaded before a program: kills its process when it writes its first request of the kind in `KILL_AT` (Kafka's number of it), `before` the request
 * leaves or just `after`. With `freeze`, it suspends the process before that request, until SIGCONT.
 */
const [kind, when] = (process.env.KILL_AT ?? '').split(' ');
const die = (): never => {
  // What it compiled is left for the next process (see scripts/run-tests.ts).
  flushCompileCache();
  process.kill(process.pid, 'SIGKILL');
  throw new Error('The signal is on its way.');
};

if (kind !== undefined && kind !== '') {
  let hasFrozen = false;
  const write = Socket.prototype.write as (this: Socket, ...written: unknown[]) => boolean;
  Socket.prototype.write = function (this: Socket, ...written: unknown[]): boolean {
    const [bytes] = written;
    // A frame begins with its size, and its request's kind follows.
    const isRequest = bytes instanceof Uint8Array && bytes.length >= 8 && Buffer.from(bytes).readInt32BE(0) > 0;
    const isIt = isRequest && Buffer.from(bytes).readInt16BE(4) === Number(kind);
    if (isIt && when === 'before') die();
    if (isIt && when === 'freeze' && !hasFrozen) {
      hasFrozen = true;
      process.kill(process.pid, 'SIGSTOP');
    }
    const isFree = write.apply(this, written);
    if (isIt && when === 'after') setTimeout(die, 2);
    return isFree;
  } as typeof Socket.prototype.write;
}
