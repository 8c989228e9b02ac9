/**
 * A group counts as running once it has renewed its announcement this many times, which takes ten seconds or more. A group that has stopped
 * or crashed renews nothing, so renaming a group is not reported as a shared namespace, and neither is a short overlap during a deploy.
 */
const renewalsWhenRunning = 2;
/** A group counts as stopped after this many checks, five seconds apart, in which its announcement was not renewed. */
const checksWhenStopped = 4;

interface Seen {
  atMs: number;
  renewals: number;
  idleChecks: number;
}

/**
 * Decides which other groups are running, by whether the time of their last announcement changes from one check to the next. It never
 * compares that time with a clock, so clock skew does not matter.
 */
export class Activity {
  #seen = new Map<string, Seen>();

  get running(): readonly string[] {
    return [...this.#seen].flatMap(([groupId, { renewals }]) => (renewals >= renewalsWhenRunning ? [groupId] : []));
  }

  /** Records the announcements that one check has found in the store. If a group's members announce different topics, the latest counts. */
  update(announced: readonly { readonly groupId: string; readonly atMs: number }[]): void {
    const latest = new Map(announced.toSorted((a, b) => a.atMs - b.atMs).map(({ groupId, atMs }) => [groupId, atMs]));
    const before = this.#seen;
    this.#seen = new Map();
    for (const [groupId, atMs] of latest) {
      const seen = before.get(groupId) ?? { atMs, renewals: 0, idleChecks: 0 };
      if (seen.atMs !== atMs) Object.assign(seen, { atMs, renewals: seen.renewals + 1, idleChecks: 0 });
      else if (++seen.idleChecks >= checksWhenStopped) seen.renewals = 0;
      this.#seen.set(groupId, seen);
    }
  }
}
