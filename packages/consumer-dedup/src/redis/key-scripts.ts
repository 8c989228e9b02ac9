import { lineFunctions, script } from './script.ts';

/**
 * A key's value is one string: a state byte, four doubles (fence, attempt, end of the lease in ms, time of the claim in ms), what the
 * claim said about its message, a line feed, and the result if one was kept.
 *
 *     H  held, until the lease ends; its length in ms follows, as digits      F  free again: released
 *     D  done      R  done, and a result follows
 *     S  claimed together with others: nothing but its index (a byte) and the id of the lease they share, which knows the rest
 *
 * Each script checks and writes in one step (R3); the time is Redis's own. The fence is never below the time in microseconds, so that it
 * grows even when a key was lost in a failover or has expired in between.
 *
 * A command that a script calls costs more than all the rest, so a key that nobody had yet takes one to claim it, and one to complete
 * it if it was claimed alone.
 */

/**
 * ARGV ends with the caller's upper bound on the time, by which other leases expire (see
 * `server-clock.ts`).
 *
 * Claims a key that has a value. Returns the value if it is done or shared, `H` and the remaining
 * lease time, or `L` and the new claim, with `T` for a takeover.
 */
const claimAgain = `
local micros, now_ms = now()
local claimed_ms = math.floor(now_ms)
local believed_ms = math.min(now_ms, tonumber(ARGV[#ARGV]))
local lease_ends_ms, retention_ms = now_ms + tonumber(ARGV[1]), ARGV[2]
local function hold(key, fence, attempt, message, takeover)
  local claim = struct.pack('>dddd', math.max(fence + 1, micros), attempt + 1, lease_ends_ms, claimed_ms)
  redis.call('SET', key, 'H' .. claim .. message .. ARGV[1], 'PX', retention_ms)
  return 'L' .. claim .. (takeover and 'T' or '-')
end
local function claim_again(key, message)
  local state, fence, attempt, held_until_ms = header(key)
  if state == 'D' or state == 'R' or state == 'S' then return redis.call('GET', key) end
  if state == 'H' and held_until_ms > believed_ms then
    local left_ms, is_wrong = left_of_lease(key, held_until_ms - believed_ms, ARGV[1])
    if is_wrong then redis.call('SETRANGE', key, 17, struct.pack('>d', believed_ms + left_ms)) end
    return 'H' .. struct.pack('>d', left_ms)
  end
  return hold(key, fence or 0, attempt or 0, message, state == 'H')
end
`;

/**
 * KEYS: the keys, then the shared lease's key if they share one. ARGV: lease ms, retention ms, the
 * shared lease's ID or nothing, then the keys' messages, concatenated. Returns the claim of all new
 * keys, then the index and response of each other key.
 *
 * Keys that share a lease have their common data, and their completion, written once. Each key's
 * own value is short enough for Redis to embed it in its object. They are kept for one lease longer
 * than their retention, which suffices whenever in the lease they are completed.
 */
export const claimScript = script(
  claimAgain,
  lineFunctions,
  `
local id, messages = ARGV[3], ARGV[4]
local is_shared = id ~= ''
local count = is_shared and #KEYS - 1 or 1
local first = struct.pack('>dddd', micros, 1, lease_ends_ms, claimed_ms)
local kept_ms = is_shared and tonumber(retention_ms) + tonumber(ARGV[1]) or retention_ms
-- As text: a number would be written out anew for each key.
local kept = is_shared and string.format('%.0f', kept_ms) or retention_ms
local call = redis.call
local answers, states, any, lines = { first }, {}, false, nil
for index = 1, count do
  local key = KEYS[index]
  local value = is_shared and shared(index, id) or 'H' .. first .. messages .. ARGV[1]
  if call('SET', key, value, 'PX', kept, 'NX') then
    states[index], any = 'H', true
  else
    lines = lines or lines_of(messages)
    states[index] = '-'
    answers[#answers + 1] = index
    answers[#answers + 1] = claim_again(key, lines[index])
  end
end
if is_shared and any then
  local lease = 'L' .. string.char(count) .. struct.pack('>ddd', micros, lease_ends_ms, claimed_ms) .. table.concat(states) .. messages .. ARGV[1]
  redis.call('SET', KEYS[count + 1], lease, 'PX', kept_ms + 1000)
end
return answers
`,
);

/**
 * Claims keys that their shared lease has given up. ARGV: lease ms, retention ms, then for each key
 * its old value, that claim's fence, `T` if its lease had expired, and the message. Returns the
 * same as a claim of a key with a value; a key that is shared again by then counts as held.
 */
export const claimLetGo = script(
  claimAgain,
  `
local answers = {}
for index, key in ipairs(KEYS) do
  local value, fence, ended, message = unpack(ARGV, 4 * index - 1, 4 * index + 2)
  if redis.call('GET', key) == value then
    answers[index] = hold(key, tonumber(fence), 1, message, ended == 'T')
  else
    local answer = claim_again(key, message)
    if string.sub(answer, 1, 1) == 'S' then answer = 'H' .. struct.pack('>d', 1) end
    answers[index] = answer
  end
end
return answers
`,
);

/**
 * Acts on each key that is held under its fence; the fences start at index `first_fence` of ARGV.
 * Returns 1 for those keys and 0 for others.
 */
const eachHeld = `
local function each_held(first_fence, act)
  local answers = {}
  for index, key in ipairs(KEYS) do
    local state, fence = header(key)
    local is_held = state == 'H' and fence == tonumber(ARGV[first_fence + index - 1])
    if is_held then act(key) end
    answers[index] = is_held and 1 or 0
  end
  return answers
end
`;

/** ARGV: lease ms, then the fence of each key. */
export const renewScript = script(
  eachHeld,
  `
local _, now_ms = now()
local lease_ms = tonumber(ARGV[1])
return each_held(2, function(key)
  redis.call('SETRANGE', key, 17, struct.pack('>d', now_ms + lease_ms))
  set_length(key, ARGV[1])
  if redis.call('PTTL', key) < lease_ms then redis.call('PEXPIRE', key, lease_ms) end
end)
`,
);

/** ARGV: retention ms, then the fence and the result of each key; the result with `-` before it, or empty for none. */
export const completeScript = script(`
local answers = {}
local values = redis.call('MGET', unpack(KEYS))
for index, key in ipairs(KEYS) do
  local value = values[index]
  answers[index] = 0
  if value and #value >= HEADER_BYTES then
    local state = string.sub(value, 1, 1)
    if state ~= 'F' and state ~= 'S' and struct.unpack('>d', value, 2) == tonumber(ARGV[2 * index]) then
      answers[index] = 1
      if state == 'H' then
        local message_end = string.find(value, '\\n', HEADER_BYTES + 1, true)
        redis.call('SET', key, done(string.sub(value, 2, message_end), ARGV[2 * index + 1]), 'PX', ARGV[1])
      end
    end
  end
end
return answers
`);

/** ARGV: the fence of each key. The value stays, so that the next claim's fence and attempt go on from it. */
export const releaseScript = script(
  eachHeld,
  `
return each_held(1, function(key) redis.call('SETRANGE', key, 0, 'F') end)
`,
);
