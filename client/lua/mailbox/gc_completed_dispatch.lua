-- Forgets dispatches that are materialized in every lane.
-- KEYS 1 wm, 2 dispatches   ARGV 1 epoch, 2 up_to: the greatest offset that has left the window of deduplication
-- Forgets the dispatches at or below both up_to and the lowest W. Returns the number of deleted ids. The ids of a large
-- period are deleted together, once all of them are forgotten.
-- include _watermark.lua
-- include _lanes.lua
-- include _periods.lua

-- A period with more ids than this is not searched for forgotten ids, and is only deleted as a whole.
local SEARCHED_MAX = 1000

local blob, layout = watermark(KEYS[1], ARGV[1])
if not blob then return layout end
local ws, fault = lanes(blob)
if not ws then return fault end
local limit, highest = math.min(tonumber(ARGV[2]), unpack(ws)), math.max(unpack(ws))
if limit == EMPTY then return 0 end
local periods = periods_of(KEYS[2])
local deleted = redis.call('ZREMRANGEBYSCORE', KEYS[2], '-inf', string.format('%d', limit))
if not periods or limit <= periods.forgotten then return deleted end

if limit >= highest then
  deleted = deleted + redis.call('HLEN', periods.previous) + redis.call('HLEN', periods.current)
  redis.call('DEL', periods.previous, periods.current, periods.key)
  return deleted
end
for _, key in ipairs({ periods.previous, periods.current }) do
  local found, ids = redis.call('HLEN', key) <= SEARCHED_MAX and redis.call('HGETALL', key) or {}, {}
  for i = 1, #found, 2 do
    if (tonumber(found[i + 1]) or EMPTY) <= limit then ids[#ids + 1] = found[i] end
  end
  if #ids > 0 then deleted = deleted + redis.call('HDEL', key, unpack(ids)) end
end
if limit >= periods.previous_end then
  deleted = deleted + redis.call('HLEN', periods.previous)
  redis.call('DEL', periods.previous)
  redis.call('HSET', periods.key, 'current', periods.other, 'previous_end', string.format('%d', highest))
end
redis.call('HSET', periods.key, 'forgotten', string.format('%d', limit))
return deleted
