import { clock, doneFunction, helpers, keysPerCallMax, type Script, script } from './script.ts';

/**
 * A shared lease is one string: `L`, the number of keys in its claim (a byte), three doubles
 * (fence, lease expiry in ms, claim time in ms), a state byte for each key, their messages, each
 * with its line feed, and the lease's length in ms as digits.
 *
 *     H  held      F  free again: released      D  done      -  not claimed by this lease
 *     O  done, as recorded in the key's own value, with its result if one was kept
 *     h, f  expired or released, and given up: the next claim of the key gets it
 *
 * All state changes happen here, and a key's value is replaced only after it is given up. So a
 * completion and a takeover never both succeed, although one of them reads only the lease, and no
 * script needs a lease and a key from different Cluster slots.
 */
const sharedFunctions = `
local STATES_AT, MOST_KEYS = 26, ${keysPerCallMax}
local HELD, FREE, DONE, DONE_ITSELF = string.byte('HFDO', 1, 4)
local HELD_ABANDONED, FREE_ABANDONED = string.byte('hf', 1, 2)
local function lease_of(key, expected_fence)
  local head = redis.call('GETRANGE', key, 0, STATES_AT + MOST_KEYS - 1)
  if #head < STATES_AT then return nil end
  local fence, ends_ms, claimed_ms = struct.unpack('>ddd', head, 3)
  if expected_fence and fence ~= tonumber(expected_fence) then return nil end
  local states = string.sub(head, STATES_AT + 1, STATES_AT + string.byte(head, 2))
  return { states = states, fence = fence, ends_ms = ends_ms, claimed_ms = claimed_ms }
end
local function states_of(lease)
  return { string.byte(lease.states, 1, -1) }
end
local function is_done(state)
  return state == DONE or state == DONE_ITSELF
end
local function write_states(key, states)
  redis.call('SETRANGE', key, STATES_AT, string.char(unpack(states)))
end
local function messages_of(key, lease)
  return lines_of(redis.call('GETRANGE', key, STATES_AT + #lease.states, -1))
end
local function change(lease, from, to)
  if not lease then return string.rep('0', #ARGV[2]) end
  local count = #lease.states
  if ARGV[3] == 'all' and lease.states == string.rep(string.char(from), count) then
    redis.call('SETRANGE', KEYS[1], STATES_AT, string.rep(string.char(to), count))
    return string.rep('1', count)
  end
  local states, replies = states_of(lease), {}
  for at = 1, #ARGV[2] do
    local index = string.byte(ARGV[2], at) + 1
    local was = states[index]
    if was == from then states[index] = to end
    replies[at] = (was == from or (to == DONE and is_done(was))) and '1' or '0'
  end
  write_states(KEYS[1], states)
  return table.concat(replies)
end
`;

const sharedScript = (body: string): Script => script(clock + helpers + doneFunction + sharedFunctions + body);

/**
 * KEYS begins with the lease's key; ARGV with its fence and one byte per key index. Returns `1` or
 * `0` for each. Scripts that only change states also get whether the indexes cover every key
 * exactly once.
 */
export const sharedLease = {
  /**
   * Reads the states of keys, and gives up those that are claimable. ARGV: one byte per index, the
   * caller's lease ms, and the upper bound on the time, as for a claim. Returns one byte for each:
   * `D` done, `H` held, `O` done as recorded in its own value, `T` given up after its lease
   * expired, `F` given up after a release. Then the remaining lease time, the fence and the claim
   * time as doubles, and the messages of the `D` keys.
   */
  inspect: sharedScript(`
local lease = lease_of(KEYS[1], nil)
if not lease then return { string.rep('T', #ARGV[1]), struct.pack('>ddd', 0, 0, 0), '' } end
local believed_ms = math.min(now_ms, tonumber(ARGV[3]))
if lease.ends_ms > believed_ms then
  local left_ms, is_wrong = left_of_lease(KEYS[1], lease.ends_ms - believed_ms, ARGV[2])
  if is_wrong then
    lease.ends_ms = believed_ms + left_ms
    redis.call('SETRANGE', KEYS[1], 10, struct.pack('>d', lease.ends_ms))
  end
end
local states, replies, of_done, changed, messages = states_of(lease), {}, {}, false, nil
for at = 1, #ARGV[1] do
  local index = string.byte(ARGV[1], at) + 1
  local state = states[index]
  if state == HELD and lease.ends_ms > believed_ms then
    replies[at] = 'H'
  elseif state == DONE_ITSELF then
    replies[at] = 'O'
  elseif state == DONE then
    messages = messages or messages_of(KEYS[1], lease)
    replies[at] = 'D'
    of_done[#of_done + 1] = messages[index]
  else
    local released = state == FREE or state == FREE_ABANDONED
    replies[at] = released and 'F' or 'T'
    states[index], changed = released and FREE_ABANDONED or HELD_ABANDONED, true
  end
end
if changed then write_states(KEYS[1], states) end
local rest_ms = math.max(0, lease.ends_ms - believed_ms)
return { table.concat(replies), struct.pack('>ddd', rest_ms, lease.fence, lease.claimed_ms), table.concat(of_done) }
`),
  /** Returns nil if the lease has expired: `completeEach` must then extend the retention too. */
  complete: sharedScript(`
local lease = lease_of(KEYS[1], ARGV[1])
if lease and lease.ends_ms <= now_ms then return false end
return change(lease, HELD, DONE)
`),
  /** The lease stays, so that the next claim's fence and attempt continue from it. */
  release: sharedScript('return change(lease_of(KEYS[1], ARGV[1]), HELD, FREE)'),
  /** Releases all keys that the lease holds, for a caller that never learned its fence. No ARGV. */
  releaseAll: sharedScript(`
local lease = lease_of(KEYS[1], nil)
if lease then redis.call('SETRANGE', KEYS[1], STATES_AT, (string.gsub(lease.states, 'H', 'F'))) end
`),
  /**
   * KEYS: also all keys of the lease. ARGV: the fence, lease ms, how long the keys are kept from
   * now, and the lease's ID. A key that is missing is given up, even if another claim has it by
   * then, whose retention is left alone.
   */
  renew: sharedScript(`
local lease = lease_of(KEYS[1], ARGV[1])
if not lease then return string.rep('0', #KEYS - 1) end
local states, replies = states_of(lease), {}
for index = 1, #KEYS - 1 do
  local key = KEYS[index + 1]
  if states[index] == HELD then
    if redis.call('GET', key) == shared(index, ARGV[4]) then
      redis.call('PEXPIRE', key, ARGV[3])
    else
      states[index] = HELD_ABANDONED
    end
  end
  replies[index] = states[index] == HELD and '1' or '0'
end
write_states(KEYS[1], states)
redis.call('SETRANGE', KEYS[1], 10, struct.pack('>d', now_ms + tonumber(ARGV[2])))
set_length(KEYS[1], ARGV[2])
redis.call('PEXPIRE', KEYS[1], tonumber(ARGV[3]) + 1000)
return table.concat(replies)
`),
  /**
   * Marks each key as done in its own value, as if it had been claimed alone: for keys with a
   * result, and those whose lease has expired. KEYS: also the keys. ARGV: also retention ms, the
   * lease's ID, and each result, prefixed with `-`, or empty for none.
   */
  completeEach: sharedScript(`
local lease = lease_of(KEYS[1], ARGV[1])
if not lease then return string.rep('0', #ARGV[2]) end
local states, replies, messages = states_of(lease), {}, messages_of(KEYS[1], lease)
local claim = struct.pack('>dddd', lease.fence, 1, lease.ends_ms, lease.claimed_ms)
for at = 1, #ARGV[2] do
  local index, key = string.byte(ARGV[2], at) + 1, KEYS[at + 1]
  if states[index] == HELD then
    if redis.call('GET', key) == shared(index, ARGV[4]) then
      redis.call('SET', key, done(claim .. messages[index], ARGV[at + 4]), 'PX', ARGV[3])
      states[index] = DONE_ITSELF
    else
      states[index] = HELD_ABANDONED
    end
  end
  replies[at] = is_done(states[index]) and '1' or '0'
end
write_states(KEYS[1], states)
return table.concat(replies)
`),
};
