-- Stores messages under the next uids, and enqueues them in each routed queue whose watermark is just below them.
-- KEYS meta, msgs, counter, bytime; with routes also queues, watermark, and msgs, counter and idle of each queue.
-- ARGV channel, producer, sequence, number of routes; queue, channel and verdicts of each route; bodies. The verdicts
-- have a 1 or a 0 for each body, or are empty for a queue that accepts all.
-- Returns {first uid, its time, then for each route: 1 if its watermark moved or else 0, and the watermark or ''}. Each
-- further message is a microsecond later. If a producer repeats its last sequence after a lost reply, the script
-- returns the same first uid and time, and changes nothing.
-- include ../common/_checks.lua
-- include _guards.lua
-- include _clock.lua
-- include _appending.lua
local producer = 'p:' .. ARGV[2]
local meta = redis.call('HMGET', KEYS[1], 'clock', producer, 'behind')
if not meta[1] then return redis.error_reply(GONE) end
local before = meta[2]
if before then
  local sequence, first, at = string.match(before, '^(%d+) (%d+) (%d+)$')
  if sequence == ARGV[3] then return { first, at } end
end
local routes = tonumber(ARGV[4])
local beforeBodies = 4 + 3 * routes
local count = #ARGV - beforeBodies
local now = timeAfter(KEYS[1], meta[1], meta[3])
mustAllow('HSET', KEYS[1])
mustAllow('HSET', KEYS[2], 'hash')
mustAllow('ZADD', KEYS[4], 'zset')
local last = redis.call('INCRBY', KEYS[3], count)
local records, times = {}, {}
for i = 1, count do
  local uid, at = digits(last - count + i), digits(now + i - 1)
  records[2 * i - 1], records[2 * i] = uid, at .. '\n' .. ARGV[beforeBodies + i]
  times[2 * i - 1], times[2 * i] = at, uid
end
writeMessages(KEYS[2], records, KEYS[4], times, KEYS[3])
local answer, lastUid = { digits(last - count + 1), digits(now) }, digits(last)
-- Only an enqueued message takes a further microsecond. A clock that outran real time would end leases early.
local nextUs = now + count

-- The watermarks by queue. If they cannot be read, no route is served.
local marks, queues = {}, {}
for route = 1, routes do queues[route] = ARGV[2 + 3 * route] end
for i, mark in ipairs(routes > 0 and redis.pcall('HMGET', KEYS[6], unpack(queues)) or {}) do marks[queues[i]] = mark end

-- Returns the queue's watermark, and whether this call has moved the watermark.
local function enqueue(route)
  local queue, channel, verdicts = unpack(ARGV, 2 + 3 * route, 4 + 3 * route)
  local mark = marks[queue]
  if tonumber(mark) ~= last - count then return mark, false end
  local heads, bodies = {}, {}
  for i = 1, count do
    if string.sub(verdicts, i, i) ~= '0' then
      heads[#heads + 1] = times[2 * i - 1] .. ' ' .. times[2 * i]
      bodies[#heads] = ARGV[beforeBodies + i]
    end
  end
  mustAllow('HSET', KEYS[6])
  if #heads > 0 then
    local msgs, counter, idle = unpack(KEYS, 4 + 3 * route, 6 + 3 * route)
    nextUs = nextUs + #heads
    append(msgs, counter, idle, channel, nextUs - #heads, heads, bodies)
  end
  redis.call('HSET', KEYS[6], queue, lastUid)
  marks[queue] = lastUid
  return lastUid, true
end

local served = 0
for route = 1, routes do
  -- A queue that fails must not fail the store. Distribution meets the same error later, and reports it.
  local ok, mark, moved = pcall(enqueue, route)
  answer[2 * route + 1], answer[2 * route + 2] = moved and 1 or 0, ok and mark or ''
  if moved then served = served + 1 end
end
redis.call('HSET', KEYS[1], 'clock', digits(nextUs - 1), producer, ARGV[3] .. ' ' .. answer[1] .. ' ' .. answer[2])
-- Distributors have nothing to do when every queue is served.
if served == 0 or redis.pcall('HLEN', KEYS[5]) ~= served then notify(ARGV[1], lastUid) end
return answer
