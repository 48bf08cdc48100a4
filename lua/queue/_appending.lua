-- Puts messages into a queue. Needs _guards.lua and _clock.lua.

-- `heads` has 'published storageUid' for each message. The messages get consecutive times from `now` on, and the caller
-- must advance the storage's clock to the last of those times. Writes all messages or none.
local function append(msgs, counter, idle, channel, now, heads, bodies)
  local count = #heads
  mustAllow('HSET', msgs, 'hash')
  mustAllow('ZADD', idle, 'zset')
  local first = redis.call('INCRBY', counter, count) - count + 1
  local records, times = {}, {}
  for i = 1, count do
    local uid, score = digits(first + i - 1), digits(now + i - 1)
    records[2 * i - 1], records[2 * i] = uid, heads[i] .. ' ' .. score .. '\n' .. bodies[i]
    times[2 * i - 1], times[2 * i] = score, uid
  end
  callInChunks('HSET', msgs, records)
  callInChunks('ZADD', idle, times)
  notify(channel, digits(count))
end
