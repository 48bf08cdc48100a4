-- Leases of a queue: what is consumed for longer than leaseMs is idle again, where it stood by its time of enqueuing.
local function leaseUs(settings)
  return tonumber(string.match(settings, '"leaseMs":(%d+)')) * 1000
end

local function enqueuedUs(msgs, uid)
  local record = redis.call('HGET', msgs, uid)
  return record and string.match(record, '^%d+ %d+ (%d+)\n')
end

-- Deliveries of a message that ended with its return to idle. A message that is delivered once has no field.
local function earlierDeliveries(deliveries, uid)
  return tonumber(redis.call('HGET', deliveries, uid)) or 0
end

local function returnExpired(idle, consuming, msgs, deliveries, cutoff, limit)
  local uids = redis.call('ZRANGEBYSCORE', consuming, '-inf', digits(cutoff), 'LIMIT', 0, limit)
  if #uids == 0 then return 0 end
  local times, counts = {}, {}
  for _, uid in ipairs(uids) do
    -- A corrupt record goes to the front, where the next fetch reports it.
    local at = enqueuedUs(msgs, uid) or (redis.call('HEXISTS', msgs, uid) == 1 and '0')
    if at then
      local n = #times
      times[n + 1], times[n + 2] = at, uid
      counts[n + 1], counts[n + 2] = uid, digits(earlierDeliveries(deliveries, uid) + 1)
    end
  end
  mustAllow('ZADD', idle, 'zset')
  mustAllow('HSET', deliveries)
  mustAllow('ZREM', consuming)
  callInChunks('ZADD', idle, times)
  callInChunks('ZREM', consuming, uids)
  callInChunks('HSET', deliveries, counts)
  return #uids
end
