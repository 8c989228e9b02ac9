import type { Environment } from '../command-line/connection.ts';
import { devFolderOf } from './folder.ts';
import { connectToKeeper } from './keeper-socket.ts';
import type { Addresses, Attach } from './messages.ts';

/** A keeper that is paused must not hold up a command that has servers of its own. */
const answerWithinMs = 10_000;

/** Resolves with the servers of this workspace's running `sendonce dev`, or with `null`. It starts nothing, writes nothing, and never rejects. */
export async function runningDev(environment: Environment, from?: string): Promise<Addresses | null> {
  try {
    const line = await connectToKeeper(devFolderOf(environment, from));
    if (line === null) return null;
    line.socket.setTimeout(answerWithinMs, () => line.socket.destroy());
    line.send({} satisfies Attach);
    return await line.next<Addresses>().finally(() => line.socket.destroy());
  } catch {
    // A container may have no home directory, or its working directory may be gone.
    return null;
  }
}
