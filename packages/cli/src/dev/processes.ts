/**
 * Follows the processes of a service's command, so that none outlives `sendonce dev`.
 *
 * The command shares the terminal's process group, since it needs the keyboard, and that group may also hold the script that has started
 * `dev`. So the group cannot be signalled, and the command's descendants are looked up instead. They are remembered, because a killed
 * watcher's service has no parent to find it by. A process with a group of its own, such as a browser that Vite has opened, is left alone.
 *
 * @limit Development: `sendonce dev` looks for its command's processes once a second, so it may miss one that a script puts in the
 * background just before it ends. The command shares the terminal's process group, so `dev` cannot signal them all at once. End such a
 * script with `wait`.
 */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

export interface KnownProcess {
  readonly pid: number;
  /** When it started, which tells it from a later process with its ID. */
  readonly start: string;
}

export interface ListedProcess extends KnownProcess {
  readonly parent: number;
  readonly group: number;
  /** The group to which its terminal sends Ctrl-C. */
  readonly foregroundGroup: number;
}

const lookEveryMs = 50;
/** A client's `close()` takes up to 25 seconds by default. */
const killAfterMs = 30_000;

/** A slim container has no `ps`. */
function listOnLinux(): ListedProcess[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => {
      try {
        const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
        const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
        const [parent, group, foregroundGroup] = [Number(fields[1]), Number(fields[2]), Number(fields[5])];
        return fields[0] === 'Z' ? [] : { pid: Number(pid), start: fields[19]!, parent, group, foregroundGroup };
      } catch {
        return [];
      }
    });
}

export function listWithPs(): ListedProcess[] {
  const columns = ['pid', 'ppid', 'pgid', 'tpgid', 'stat', 'lstart'].flatMap((name) => ['-o', `${name}=`]);
  // The terminal and the keeper compare start times, so both must print them alike.
  const env = { PATH: '/bin:/usr/bin', LC_ALL: 'C', TZ: 'UTC' };
  const text = spawnSync('ps', ['-A', ...columns], { encoding: 'utf8', env }).stdout ?? '';
  return Array.from(text.matchAll(/^ *(\d+) +(\d+) +(\d+) +(-?\d+) +[^Z ]\S* +(.+)$/gm), (match) => ({
    pid: Number(match[1]),
    parent: Number(match[2]),
    group: Number(match[3]),
    foregroundGroup: Number(match[4]),
    start: match[5]!,
  }));
}

/** Returns the machine's processes, without those that have ended. */
export const listProcesses = (): ListedProcess[] => (process.platform === 'linux' ? listOnLinux() : listWithPs());

/** Returns those of `known` that still run, and their descendants in the same group. */
export function familyOf(
  known: readonly KnownProcess[],
  all: readonly ListedProcess[] = listProcesses(),
): ListedProcess[] {
  const family = new Set(
    all.filter((each) => known.some(({ pid, start }) => pid === each.pid && start === each.start)),
  );
  for (const { pid, group } of family)
    for (const each of all) if (each.parent === pid && each.group === group) family.add(each);
  return [...family];
}

export function signal({ pid }: KnownProcess, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    // The process has just ended, or belongs to another user, as after sudo.
  }
}

/**
 * Asks a family to end, and kills what is left after 30 seconds. Only a process without a parent in the family is asked, because a watcher
 * passes the signal on, and a second one would cut a service's shutdown short.
 * @param patienceMs How long to wait first, for processes that have had a signal already.
 */
export async function endProcesses(known: readonly KnownProcess[], patienceMs = 0): Promise<void> {
  const asked = new Set<number>();
  const askAtMs = performance.now() + patienceMs;
  for (let family = familyOf(known); family.length > 0; family = familyOf(family)) {
    const lateMs = performance.now() - askAtMs;
    for (const each of lateMs < 0 ? [] : family) {
      if (lateMs > killAfterMs) signal(each, 'SIGKILL');
      else if (!asked.has(each.pid) && !family.some(({ pid }) => pid === each.parent)) {
        asked.add(each.pid);
        signal(each, 'SIGTERM');
      }
    }
    if (lateMs > killAfterMs) return;
    await delay(lookEveryMs);
  }
}
