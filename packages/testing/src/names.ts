/**
 * A killed test run cannot remove its databases from a server at a URL, so a later run does. It must then tell them from a developer's
 * databases, and from those of a run that is alive. Connections do not show that, since a pooler holds none for a quiet run.
 *
 * So a database's name says which process on which machine has created it, and when. A comment on the database would not do, because a run
 * can be killed between CREATE DATABASE and COMMENT. A developer who renames or copies such a database keeps it. The folder of a throwaway
 * server has such a name too.
 */
import { hash, randomBytes } from 'node:crypto';
import { readFileSync, readlinkSync, statSync } from 'node:fs';
import { homedir, hostname } from 'node:os';

const pattern = /^sendonce_test_([0-9a-f]{12})_([1-9]\d{0,9})_(\d{10})_[0-9a-f]{8}$/;
/** The processes of other machines cannot be seen. No test file runs for this long. */
const maxAgeSeconds = 24 * 60 * 60;

/** Identifies the set of processes whose IDs this one can see. Containers may share a host name, but not a PID namespace. */
function machine(): string {
  try {
    const facts =
      process.platform === 'linux'
        ? [readFileSync('/proc/sys/kernel/random/boot_id', 'utf8'), readlinkSync('/proc/self/ns/pid')]
        : [statSync(homedir()).birthtimeMs];
    return hash('sha256', [hostname(), ...facts].join()).slice(0, 12);
  } catch {
    // A machine that cannot be identified equals no other.
    return randomBytes(6).toString('hex');
  }
}

function hasEnded(pid: number): boolean {
  try {
    // Signal 0 only asks whether the process exists.
    return !process.kill(pid, 0);
  } catch (error) {
    return (error as { readonly code?: unknown }).code === 'ESRCH';
  }
}

/** Returns a name for something that this process creates. For a database, the time is the server's, since tests fake their own. */
export function newName(nowSeconds: number): string {
  return `sendonce_test_${machine()}_${process.pid}_${nowSeconds}_${randomBytes(4).toString('hex')}`;
}

/** Whether the name is from {@link newName}, and its process has certainly ended. */
export function isAbandoned(name: string, nowSeconds: number): boolean {
  const [, creator, pid, createdSeconds] = pattern.exec(name) ?? [];
  if (creator === undefined) return false;
  return creator === machine() ? hasEnded(Number(pid)) : nowSeconds - Number(createdSeconds) > maxAgeSeconds;
}
