#!lua flags=allow-oom
-- Moves the oldest idle messages that are due to one consumer. KEYS meta, queues, msgs, idle, consuming, deliveries.
-- ARGV queue, count, how many leases may be ended before. Answers {time, leases ended, lease in ms, ms until a delayed
-- message is due or -1, then uid, record and earlier deliveries of each}; the time is the receipt.
-- include ../client/_checks.lua
-- include _guards.lua
-- include _clock.lua
-- include _leases.lua
local lease = leaseUs(KEYS[2], ARGV[1])
if not lease then return redis.error_reply('MQNOQUEUE ' .. ARGV[1]) end
local now = readClock(KEYS[1])
if not now then return redis.error_reply(GONE) end
-- A complete step by itself, whatever becomes of the fetch.
local returned = returnExpired(KEYS[4], KEYS[5], KEYS[3], KEYS[6], now - lease, tonumber(ARGV[3]))
local at = digits(now)
local answer = { at, returned, lease / 1000, -1 }
local uids = redis.call('ZRANGEBYSCORE', KEYS[4], '-inf', at, 'LIMIT', 0, ARGV[2])
if #uids == 0 then
  local due = redis.call('ZRANGEBYSCORE', KEYS[4], at, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2]
  if due then answer[4] = math.ceil((tonumber(due) - now) / 1000) end
  return answer
end
local records = redis.call('HMGET', KEYS[3], unpack(uids))
local counts = redis.call('HLEN', KEYS[6]) > 0 and redis.call('HMGET', KEYS[6], unpack(uids)) or {}
local times = {}
for i, uid in ipairs(uids) do
  times[2 * i - 1], times[2 * i] = at, uid
  answer[3 * i + 2], answer[3 * i + 3], answer[3 * i + 4] = uid, records[i], counts[i] or 0
end
mustAllow('ZREM', KEYS[4])
mustAllow('ZADD', KEYS[5])
writeClock(KEYS[1], now)
callInChunks('ZREM', KEYS[4], uids)
callInChunks('ZADD', KEYS[5], times)
return answer
