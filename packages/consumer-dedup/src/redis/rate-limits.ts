import type { PermitQuery } from '@sendonce/postgres';
import { leaseHead, type RedisClient, runScript } from './client.ts';
import { clock, script } from './script.ts';

/** The value is the next free permit by Redis's clock, and expires soon after it. ARGV, in ms: the interval, the pause and the horizon. */
const takePermitScript = script(`${clock}
local turn = math.max(tonumber(redis.call('GET', KEYS[1]) or 0), now_ms + ARGV[2])
local free = turn - now_ms > ARGV[3] + 0 and turn or turn + ARGV[1]
redis.call('SET', KEYS[1], string.format('%.3f', free), 'PX', string.format('%.0f', free - now_ms + 1000))
return string.format('%.3f', turn - now_ms)
`);

/** Implements `CallRecords.takePermit`. `prefix` must include ioredis's `keyPrefix`, and `client` must not add that again. */
export async function takePermit(client: RedisClient, prefix: string, query: PermitQuery): Promise<number> {
  const { provider, intervalMs, pauseMs, horizonMs } = query;
  const name = `${leaseHead(prefix)}rate:${provider}`;
  return Number(String(await runScript(client, takePermitScript, [name], [intervalMs, pauseMs, horizonMs])));
}
