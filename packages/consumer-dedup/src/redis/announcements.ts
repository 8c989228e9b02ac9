import type { Announcement } from '../model/store.ts';
import { leaseHead, type RedisClient, runScript } from './client.ts';
import { clock, script } from './script.ts';

/**
 * Stores a consumer's announcement, drops expired ones, and returns all that remain. ARGV: 1 the entry, 2 how long it is kept, in ms.
 *
 * A namespace's announcements are one JSON object that maps each entry to its time. A single string key works in a Cluster, and needs no
 * permission for a command that the other scripts do not use.
 */
const announceScript = script(`${clock}
local kept = {}
for entry, at_ms in pairs(cjson.decode(redis.call('GET', KEYS[1]) or '{}')) do
  if math.abs(now_ms - tonumber(at_ms)) < tonumber(ARGV[2]) then kept[entry] = at_ms end
end
kept[ARGV[1]] = string.format('%.3f', now_ms)
local text = cjson.encode(kept)
redis.call('SET', KEYS[1], text, 'PX', ARGV[2])
return text
`);

/** Implements `LeaseStore.announce`. `prefix` must include ioredis's `keyPrefix`, and `client` must not add that again. */
export async function announce(
  client: RedisClient,
  prefix: string,
  namespace: string,
  entry: string,
  keepMs: number,
): Promise<readonly Announcement[]> {
  return decode(await runScript(client, announceScript, [nameOf(prefix, namespace)], [entry, keepMs]));
}

/** Returns a namespace's announcements without adding one. */
export async function readAnnouncements(
  client: RedisClient,
  prefix: string,
  namespace: string,
): Promise<readonly Announcement[]> {
  return decode((await client.callBuffer('get', nameOf(prefix, namespace))) ?? '{}');
}

const nameOf = (prefix: string, namespace: string): string => `${leaseHead(prefix)}groups:${namespace}`;

function decode(reply: unknown): Announcement[] {
  const times = JSON.parse(String(reply)) as Record<string, string>;
  return Object.entries(times).map(([each, atMs]) => ({ entry: each, atMs: Number(atMs) }));
}
