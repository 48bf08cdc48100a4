-- Puts messages into a queue. Needs _guards.lua and _clock.lua.

-- Writes the messages whose uids `counter` has just given out. A write can fail on a corrupt page, and no reader must
-- then find a message whose publisher was told of a failure.
local function writeMessages(msgs, records, index, times, counter)
  for _, write in ipairs({ { 'ZADD', index, times }, { 'HSET', msgs, records } }) do
    local command, key, words = unpack(write)
    for from = 1, #words, CHUNK do
      local reply = redis.pcall(command, key, unpack(words, from, math.min(from + CHUNK - 1, #words)))
      if type(reply) == 'table' then
        redis.call('INCRBY', counter, -#times / 2)
        if command == 'HSET' then
          for i = 2, #times, 2 do redis.pcall('ZREM', index, times[i]) end
        end
        error(reply)
      end
    end
  end
end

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
  writeMessages(msgs, records, idle, times, counter)
  notify(channel, digits(count))
end
