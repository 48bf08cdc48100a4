-- Moves the oldest idle messages that are due to one consumer. Needs _guards.lua, _clock.lua and _leases.lua.

-- The most expired leases that one fetch ends. The rest wait for the next fetch or for the sweep.
local RETURNED_MAX = 100

-- Returns {time, leases ended, lease in ms, ms until a delayed message is due or -1, then each message's uid, record
-- and earlier deliveries}. The time is the receipt. `meta` is nil if the storage's clock is already at `now`.
local function fetch(meta, msgs, idle, consuming, deliveries, lease, now, count)
  -- Expired leases stay ended even if the rest of the fetch fails.
  local returned = returnExpired(idle, consuming, msgs, deliveries, now - lease, RETURNED_MAX)
  local at = digits(now)
  local answer = { at, returned, lease / 1000, -1 }
  local uids = redis.call('ZRANGEBYSCORE', idle, '-inf', at, 'LIMIT', 0, count)
  if #uids == 0 then
    local due = redis.call('ZRANGEBYSCORE', idle, at, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2]
    if due then answer[4] = math.ceil((tonumber(due) - now) / 1000) end
    return answer
  end
  local records = redis.call('HMGET', msgs, unpack(uids))
  local counts = redis.call('HLEN', deliveries) > 0 and redis.call('HMGET', deliveries, unpack(uids)) or {}
  local times = {}
  for i, uid in ipairs(uids) do
    times[2 * i - 1], times[2 * i] = at, uid
    answer[3 * i + 2], answer[3 * i + 3], answer[3 * i + 4] = uid, records[i], counts[i] or 0
  end
  mustAllow('ZREM', idle)
  mustAllow('ZADD', consuming)
  if meta then writeClock(meta, now) end
  -- If a corrupt page interrupts the move, the messages are in both states, and not in neither.
  callInChunks('ZADD', consuming, times)
  callInChunks('ZREM', idle, uids)
  return answer
end
