/**
 * A group counts as running once its announcement has been renewed this often, so for ten seconds or more. What a group announced before it
 * stopped or crashed is never renewed, so its successor under a new name is not reported, and neither is a short overlap in a deploy.
 */
const renewalsWhenRunning = 2;
/** It counts as stopped after this many checks without a renewal. */
const checksWhenStopped = 4;

interface Seen {
  atMs: number;
  renewals: number;
  idleChecks: number;
}

/** Decides from successive readings which groups are running. It compares no clocks. */
export class Activity {
  #seen = new Map<string, Seen>();

  get running(): readonly string[] {
    return [...this.#seen].flatMap(([groupId, { renewals }]) => (renewals >= renewalsWhenRunning ? [groupId] : []));
  }

  /** `latest`: the time of each group's last announcement. */
  update(latest: ReadonlyMap<string, number>): void {
    const before = this.#seen;
    this.#seen = new Map();
    for (const [groupId, atMs] of latest) {
      const seen = before.get(groupId) ?? { atMs, renewals: 0, idleChecks: 0 };
      if (seen.atMs !== atMs) Object.assign(seen, { atMs, renewals: seen.renewals + 1, idleChecks: 0 });
      else if (++seen.idleChecks >= checksWhenStopped) seen.renewals = 0;
      this.#seen.set(groupId, seen);
    }
  }

  /** For a group that is known to be running. */
  confirm(groupId: string, atMs: number): void {
    this.#seen.set(groupId, { atMs, renewals: renewalsWhenRunning, idleChecks: 0 });
  }
}
