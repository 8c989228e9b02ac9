// The steps of which a change to an event's call log consists. Each step has one Redis key. calls.ts explains the keys, and the order.
import type { RedisArgument } from './client.ts';
import { markDone } from './key-scripts.ts';
import { helpers, keptForGoodMs, script } from './script.ts';

/** Every safe integer fits, so that a line's fence can be overwritten in place. */
export const digitsOfFence = 16;

/** A step's name in {@link stepScript}, its Redis key, and its arguments. */
export type Step = readonly [
  kind: 'compare' | 'swap' | 'keep' | 'expire' | 'mark' | 'list' | 'unlist' | 'add_line' | 'remove_line',
  name: RedisArgument,
  ...args: RedisArgument[],
];

export const argumentsPerStep = 4;

/**
 * Runs a step for each key, until one refuses, and returns a `ChangeResult`. ARGV: for each step its name, and {@link argumentsPerStep}
 * arguments. Every step may be repeated, as ioredis does after a lost response.
 */
export const stepScript = script(`${helpers}${markDone}
local steps = {}
-- Checks that a log has the version to be replaced, or already has the new one.
function steps.compare(key, from, to)
  local stored = redis.call('GET', key) or ''
  local version = string.match(stored, '^[^\\n]*')
  if version ~= from and version ~= to then return stored end
end
function steps.swap(key, from, to, value, keep_ms)
  local other = steps.compare(key, from, to)
  if other then return other end
  if value == '' then
    redis.call('PEXPIRE', key, 0)
  elseif keep_ms == '' then
    redis.call('SET', key, value)
  else
    redis.call('SET', key, value, 'PX', keep_ms)
  end
end
function steps.keep(key, own_fence)
  local _, fence = header(key)
  if fence ~= tonumber(own_fence) then return 'lease-lost' end
  redis.call('PEXPIRE', key, '${keptForGoodMs}')
end
-- A key with a later claim is left alone, because that claim's handler may have started a call.
function steps.expire(key, own_fence, keep_ms)
  local _, fence = header(key)
  if fence == tonumber(own_fence) and is_kept_for_good(key) then
    redis.call('PEXPIRE', key, keep_ms)
  end
end
function steps.mark(key, fence, result, retention_ms)
  if mark_done(key, fence, result, retention_ms) == '0' then return 'lease-lost' end
end
function steps.list(key, event, fence)
  local listed_fence = redis.call('HGET', key, event)
  if not listed_fence or tonumber(listed_fence) < tonumber(fence) then
    redis.call('HSET', key, event, fence)
  end
end
-- The event stays if a later claim has listed it again.
function steps.unlist(key, event, fence)
  local listed_fence = redis.call('HGET', key, event)
  if listed_fence and tonumber(listed_fence) <= tonumber(fence) then
    redis.call('HDEL', key, event)
  end
end
-- Returns a string of lines, and if it has the event, where its line starts (from 1), where its fence starts (from 0), and that fence.
local function find_line(key, event)
  local index = redis.call('GET', key) or ''
  local first, last = string.find(index, event, 1, true)
  return index, first, last, first and tonumber(string.sub(index, last + 1, last + ${digitsOfFence}))
end
function steps.add_line(key, event, fence)
  local index, first, fence_at, listed_fence = find_line(key, event)
  if not first then
    local line = event .. fence .. '\\n'
    local gap = string.find(index, string.rep('\\0', #line), 1, true)
    redis.call('SETRANGE', key, gap and gap - 1 or #index, line)
  elseif listed_fence < tonumber(fence) then
    redis.call('SETRANGE', key, fence_at, fence)
  end
end
function steps.remove_line(key, event, fence)
  local index, first, _, listed_fence = find_line(key, event)
  if not first or listed_fence > tonumber(fence) then return end
  local length = #event + #fence + 1
  if string.find(index, '\\n', 1, true) < first or string.find(index, '\\n', first + length, true) then
    redis.call('SETRANGE', key, first - 1, string.rep('\\0', length))
  else
    redis.call('PEXPIRE', key, 0)
  end
end
for index, key in ipairs(KEYS) do
  local at = (index - 1) * ${argumentsPerStep + 1} + 1
  local reply = steps[ARGV[at]](key, unpack(ARGV, at + 1, at + ${argumentsPerStep}))
  if reply then return reply end
end
return 'changed'
`);
