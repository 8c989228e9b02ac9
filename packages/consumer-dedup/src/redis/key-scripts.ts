import { clock, digitsOfLength, doneFunction, helpers, script } from './script.ts';
import { idBytes } from './value.ts';

/**
 * A key's value is one string: a state byte, four doubles (fence, attempt, end of the lease in ms, time of the claim in ms), what the
 * claim said about its message, a line feed, and the result if one was kept.
 *
 *     H  held, until the lease ends. The claim's ID follows, `T` for a takeover or else `-`, a line feed, and the lease's length
 *        in ms as digits. Earlier releases write and read only the length.
 *     F  free again: released
 *     D  done      R  done, and a result follows
 *     S  claimed together with others: nothing but its index (a byte) and the id of the lease they share, which knows the rest
 *
 * Each script checks and writes in one step (R3); the time is Redis's own. The fence is never below the time in microseconds, so that it
 * grows even when a key was lost in a failover or has expired in between.
 *
 * After a lost response ioredis sends a script call again. A claim recognises its leases by its ID, and returns them again.
 *
 * A command that a script calls costs more than all the rest, so a key that nobody had yet takes one to claim it, and one to complete
 * it if it was claimed alone.
 */

/**
 * The ARGV of each claim begins with the lease ms, the retention ms, the caller's upper bound on the time, by which other leases expire
 * (see `server-clock.ts`), and the claim's ID. `first` is the claim of a new key.
 */
const claimStart = `${clock}
local lease_ends_ms, claimed_ms = now_ms + ARGV[1], math.floor(now_ms)
local first = struct.pack('>dddd', micros, 1, lease_ends_ms, claimed_ms)
`;

/** `T` or `-` if the key's last claim has this ID, as its value records; otherwise nil. */
const ownMark = `
local function own_mark(key, id)
  local claim = redis.call('GETRANGE', key, -${idBytes + digitsOfLength + 2}, -${digitsOfLength + 2})
  if string.sub(claim, 1, -2) == id then return string.sub(claim, -1) end
end
`;

/**
 * Claims a key that has a value. Returns the value if it is done or shared, `H` and the remaining
 * lease time, or `L` and the new claim, with `T` for a takeover.
 */
const claimAgain = `${helpers}${ownMark}
local believed_ms = math.min(now_ms, tonumber(ARGV[3]))
-- A key that the call names twice is leased only once.
local leased = {}
local function hold(key, fence, attempt, message, takeover)
  local claim = struct.pack('>dddd', math.max(fence + 1, micros), attempt + 1, lease_ends_ms, claimed_ms)
  local mark = takeover and 'T' or '-'
  redis.call('SET', key, 'H' .. claim .. message .. ARGV[4] .. mark .. '\\n' .. ARGV[1], 'PX', ARGV[2])
  leased[key] = true
  return 'L' .. claim .. mark
end
local function claim_again(key, message)
  local state, fence, attempt, held_until_ms = header(key)
  if state == 'D' or state == 'R' or state == 'S' then return redis.call('GET', key) end
  if state == 'H' and held_until_ms > believed_ms then
    local mark = not leased[key] and own_mark(key, ARGV[4])
    if mark then
      leased[key] = true
      return 'L' .. redis.call('GETRANGE', key, 1, HEADER_BYTES - 1) .. mark
    end
    local left_ms, is_wrong = left_of_lease(key, held_until_ms - believed_ms, ARGV[1])
    if is_wrong then redis.call('SETRANGE', key, 17, struct.pack('>d', believed_ms + left_ms)) end
    return 'H' .. struct.pack('>d', left_ms)
  end
  return hold(key, fence or 0, attempt or 0, message, state == 'H')
end
`;

/**
 * Acts on each key that is held under its fence; the fences start at index `first_fence` of ARGV.
 * Returns `1` for those keys and `0` for others.
 */
const eachHeld = `${helpers}
local function each_held(first_fence, act)
  local replies = ''
  for index, key in ipairs(KEYS) do
    local state, fence = header(key)
    local is_held = state == 'H' and fence == tonumber(ARGV[first_fence + index - 1])
    if is_held then act(key) end
    replies = replies .. (is_held and '1' or '0')
  end
  return replies
end
`;

export const keyScripts = {
  /** ARGV: also the message. Returns the claim if the key is new, or else the same as `claimTogether`. */
  claimAlone: script(`${claimStart}
if redis.call('SET', KEYS[1], 'H' .. first .. ARGV[5] .. ARGV[4] .. '-\\n' .. ARGV[1], 'PX', ARGV[2], 'NX') then return first end
${claimAgain}
return { first, string.char(0) .. claim_again(KEYS[1], ARGV[5]) }
`),
  /**
   * KEYS: the keys, then their shared lease's key. ARGV: also the keys' messages, concatenated. The lease has the claim's ID. Returns the claim of
   * all new keys, then for each other key its index as a byte and its response.
   *
   * Keys that share a lease have their common data, and their completion, written once. Each key's
   * own value is short enough for Redis to embed it in its object. They are kept for one lease longer
   * than their retention, which suffices whenever in the lease they are completed.
   */
  claimTogether: script(`${claimStart}${claimAgain}
local id, messages, count = ARGV[4], ARGV[5], #KEYS - 1
-- The lease exists only if this call has run before. It is left as it is: see lease-scripts.ts for its layout.
local earlier = redis.call('GETRANGE', KEYS[count + 1], 2, 25 + count)
if earlier ~= '' then
  local fence, ends_ms, at_ms = struct.unpack('>ddd', earlier)
  local replies, lines = { struct.pack('>dddd', fence, 1, ends_ms, at_ms) }, lines_of(messages)
  for index = 1, count do
    local is_held = string.sub(earlier, 24 + index, 24 + index) == 'H' and redis.call('GET', KEYS[index]) == shared(index, id)
    if not is_held then replies[#replies + 1] = string.char(index - 1) .. claim_again(KEYS[index], lines[index]) end
  end
  return replies
end
local kept_ms = ARGV[2] + ARGV[1]
-- As text: a number would be written out anew for each key.
local kept = string.format('%.0f', kept_ms)
local call = redis.call
local replies, states, lines = { first }, {}, nil
for index = 1, count do
  if call('SET', KEYS[index], shared(index, id), 'PX', kept, 'NX') then
    states[index] = 'H'
  else
    lines = lines or lines_of(messages)
    states[index] = '-'
    replies[#replies + 1] = string.char(index - 1) .. claim_again(KEYS[index], lines[index])
  end
end
if #replies <= count then
  local lease = 'L' .. string.char(count) .. struct.pack('>ddd', micros, lease_ends_ms, claimed_ms) .. table.concat(states) .. messages .. ARGV[1]
  redis.call('SET', KEYS[count + 1], lease, 'PX', kept_ms + 1000)
end
return replies
`),
  /**
   * Claims keys that their shared lease has given up. ARGV: also, for each key, its old value, that claim's fence, `T` if its lease had
   * expired, and the message. Returns the same as a claim of a key with a value; a key that is shared again by then counts as held.
   */
  claimAbandoned: script(`${claimStart}${claimAgain}
local replies = {}
for index, key in ipairs(KEYS) do
  local value, fence, ended, message = unpack(ARGV, 4 * index + 1, 4 * index + 4)
  if redis.call('GET', key) == value then
    replies[index] = hold(key, tonumber(fence), 1, message, ended == 'T')
  else
    local reply = claim_again(key, message)
    replies[index] = string.sub(reply, 1, 1) == 'S' and 'H' .. struct.pack('>d', 1) or reply
  end
end
return replies
`),
  /** ARGV: lease ms, then the fence of each key. */
  renew: script(`${clock}${eachHeld}
local lease_ms = tonumber(ARGV[1])
return each_held(2, function(key)
  redis.call('SETRANGE', key, 17, struct.pack('>d', now_ms + lease_ms))
  set_length(key, ARGV[1])
  if redis.call('PTTL', key) < lease_ms then redis.call('PEXPIRE', key, lease_ms) end
end)
`),
  /** ARGV: retention ms, then the fence and the result of each key; the result with `-` before it, or empty for none. */
  complete: script(`${doneFunction}
local replies = ''
for index = 1, #KEYS do
  local value = redis.call('GET', KEYS[index])
  local state = value and #value >= 33 and string.sub(value, 1, 1)
  local is_own = state and state ~= 'F' and state ~= 'S' and struct.unpack('>d', value, 2) == ARGV[2 * index] + 0
  if is_own and state == 'H' then
    local message_end = string.find(value, '\\n', 34, true)
    redis.call('SET', KEYS[index], done(string.sub(value, 2, message_end), ARGV[2 * index + 1]), 'PX', ARGV[1])
  end
  replies = replies .. (is_own and '1' or '0')
end
return replies
`),
  /** ARGV: the fence of each key. The value stays, so that the next claim's fence and attempt continue from it. */
  release: script(`${eachHeld}
return each_held(1, function(key) redis.call('SETRANGE', key, 0, 'F') end)
`),
  /** Releases the keys that a claim holds by their own values. ARGV: the claim's ID. */
  releaseClaim: script(`${helpers}${ownMark}
for _, key in ipairs(KEYS) do
  if header(key) == 'H' and own_mark(key, ARGV[1]) then redis.call('SETRANGE', key, 0, 'F') end
end
`),
};
