import { createHash } from 'node:crypto';

/**
 * The most keys in one script call: enough to save round trips, and few enough that the script blocks other Redis clients for less than a
 * millisecond.
 */
export const keysPerCallMax = 100;

export interface Script {
  readonly source: string;
  readonly sha: string;
}

/**
 * The number of digits with which a lease's length in ms is stored. The width fits the longest lease, and is fixed so that a renewal can
 * overwrite the length in place.
 */
export const digitsOfLength = 10;

/** Formats a lease's length as the zero-padded digits that the scripts store. */
export function lengthDigits(leaseMs: number): string {
  return String(leaseMs).padStart(digitsOfLength, '0');
}

/**
 * The expiry of a key whose event has an unsettled call: about 30,000 years. A key without any expiry would need PERSIST, and the scripts
 * of earlier releases would give it the length of a lease.
 */
export const keptForGoodMs = 1e15;

/** No line of `source` may call two commands: see permissions.ts. */
export function script(source: string): Script {
  return { source, sha: createHash('sha1').update(source).digest('hex') };
}

/** Lua code that reads Redis's time into `micros` and `now_ms`. */
export const clock = `
local time = redis.call('TIME')
local micros = time[1] * 1000000 + time[2]
local now_ms = micros / 1000
`;

/** Defines the Lua function `done`, which builds the stored value of a processed key. For the layout, see key-scripts.ts. */
export const doneFunction = `
local function done(claim_and_message, result)
  return (result == '' and 'D' or 'R') .. claim_and_message .. string.sub(result, 2)
end
`;

/**
 * Lua functions that several scripts share. Defining them takes time in every script call. The most frequent operations, claiming one new
 * key and completing it, therefore do without them.
 */
export const helpers = `
local HEADER_BYTES = 33
local function header(key)
  local bytes = redis.call('GETRANGE', key, 0, HEADER_BYTES - 1)
  if string.sub(bytes, 1, 1) == 'S' then return 'S' end
  if #bytes < HEADER_BYTES then return nil end
  local fence, attempt, lease_ends_ms = struct.unpack('>ddd', bytes, 2)
  return string.sub(bytes, 1, 1), fence, attempt, lease_ends_ms
end
local function is_kept_for_good(key)
  return redis.call('PTTL', key) > ${keptForGoodMs / 2}
end
local function shared(index, id)
  return 'S' .. string.char(index - 1) .. id
end
-- The length of a lease, as digits; nothing where an older version wrote the value.
local function length_of(key)
  return string.match(redis.call('GETRANGE', key, -${digitsOfLength + 1}, -1), '^\\n(%d+)$')
end
local function set_length(key, digits)
  local length = length_of(key)
  if not length or length == digits then return end
  local at = redis.call('STRLEN', key) - #digits
  redis.call('SETRANGE', key, at, digits)
end
-- Returns the time that a lease has left at believed_ms, which is at most its length. The length is read only if more is left than the
-- caller's own lease would have. If Redis's clock was set back, the lease's end, at the offset ends_at, is corrected too. Only Redis's
-- own time can show that: believed_ms is old if the call was delayed, and would cut a live lease short.
local function left_of_lease(key, ends_at, ends_ms, now_ms, believed_ms, own_lease_ms)
  local left_ms = ends_ms - believed_ms
  local lease_ms = left_ms > tonumber(own_lease_ms) and tonumber(length_of(key))
  if not lease_ms then return left_ms end
  if ends_ms > now_ms + lease_ms then redis.call('SETRANGE', key, ends_at, struct.pack('>d', now_ms + lease_ms)) end
  return math.min(left_ms, lease_ms)
end
-- Splits concatenated messages, each of which ends in a line feed.
local function lines_of(text)
  local lines = {}
  for line in string.gmatch(text, '[^\\n]*\\n') do lines[#lines + 1] = line end
  return lines
end
`;
