import type { PermitQuery } from '@sendonce/postgres';
import {
  afterMark,
  type CallLog,
  type CallLogStore,
  type ChangeResult,
  type LogChange,
  type LogCompletion,
  noLog,
} from '../model/call-logs.ts';
import type { EventId } from '../model/event-id.ts';

/** The memory store's keys. An event's log is part of its key's entry, and expires with it, since no tool can list it. */
export interface MemoryKeys {
  find(event: EventId): { readonly fence: number; expiresAtMs: number; calls: CallLog } | undefined;
  mark(event: EventId, completion: LogCompletion): boolean;
}

/** The memory store's records of calls, and its providers' turns. */
export class MemoryCalls implements CallLogStore {
  readonly #clock: () => number;
  readonly #keys: MemoryKeys;
  readonly #nextTurnsMs = new Map<string, number>();

  constructor(clock: () => number, keys: MemoryKeys) {
    this.#clock = clock;
    this.#keys = keys;
  }

  async takePermit({ provider, intervalMs, pauseMs, horizonMs }: PermitQuery): Promise<number> {
    const nowMs = this.#clock();
    const waitMs = Math.max((this.#nextTurnsMs.get(provider) ?? nowMs) - nowMs, pauseMs);
    this.#nextTurnsMs.set(provider, nowMs + waitMs + (waitMs > horizonMs ? 0 : intervalMs));
    return waitMs;
  }

  async read(event: EventId): Promise<CallLog> {
    return this.#keys.find(event)?.calls ?? noLog;
  }

  async replace({ event, from, to }: LogChange): Promise<ChangeResult> {
    const claimed = this.#keys.find(event);
    if (claimed === undefined || (to.fence !== from.fence && to.fence !== claimed.fence)) return 'lease-lost';
    if (claimed.calls.version !== from.version) return claimed.calls;
    claimed.calls = to;
    claimed.expiresAtMs = Math.max(claimed.expiresAtMs, this.#clock() + to.keepMs);
    return 'changed';
  }

  async complete({ event, from, to }: LogChange, completion: LogCompletion): Promise<ChangeResult> {
    const claimed = this.#keys.find(event);
    if (claimed !== undefined && claimed.calls.version !== from.version) return claimed.calls;
    if (claimed === undefined || !this.#keys.mark(event, completion)) return 'lease-lost';
    claimed.calls = afterMark(to);
    return 'changed';
  }
}
