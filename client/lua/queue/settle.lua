#!lua flags=allow-oom
-- Ends or extends deliveries, and may then fetch. KEYS meta, queues, msgs, idle, consuming, confirmed, dropped,
-- deliveries. ARGV step ('confirm', 'drop', 'release', 'extend'), queue, channel, how many to fetch, then uid and
-- receipt of each. A receipt is its time, or 'time deliveryCount delayMs counted' (see Receipt in queue-backend.ts).
-- Returns {{time, the outcome for each uid}, the result of the fetch}. An outcome is 'done', or the state of a message
-- that was left alone because it is not being consumed under this receipt. The result of a failed fetch is left out.
-- include ../common/_checks.lua
-- include _guards.lua
-- include _clock.lua
-- include _leases.lua
-- include _fetching.lua
local settings = redis.call('HGET', KEYS[2], ARGV[2])
if not settings then return redis.error_reply('MQNOQUEUE ' .. ARGV[2]) end
local now = readClock(KEYS[1])
if not now then return redis.error_reply(GONE) end
local step = ARGV[1]
local at = digits(now)
local asked = {}
for i = 5, #ARGV, 2 do asked[#asked + 1] = ARGV[i] end
local scores = redis.call('ZMSCORE', KEYS[5], unpack(asked))

local function stateOf(uid)
  if redis.call('ZSCORE', KEYS[4], uid) then return 'idle' end
  if redis.call('ZSCORE', KEYS[6], uid) then return 'confirmed' end
  if redis.call('ZSCORE', KEYS[7], uid) then return 'dropped' end
  return 'gone'
end

local function parseReceipt(text)
  local time = tonumber(text)
  if time then return time, 0, 0, true end
  local first, count, delayMs, counted = string.match(text, '^(%d+) (%d+) (%d+) (%d)$')
  return tonumber(first), tonumber(count), tonumber(delayMs), counted == '1'
end

-- A message enqueued after the receipt was issued belongs to a recreated queue.
local function isSameDelivery(uid, time, count)
  return count == earlierDeliveries(KEYS[8], uid) + 1 and (tonumber(enqueuedUs(KEYS[3], uid)) or time) < time
end

local target = KEYS[({ release = 4, extend = 5, confirm = 6, drop = 7 })[step]]
-- What the second finds when a uid comes twice in one call.
local left = ({ release = 'idle', extend = 'redelivered', confirm = 'confirmed', drop = 'dropped' })[step]
local answer, uids, times, counts, seen = { at }, {}, {}, {}, {}
for i, uid in ipairs(asked) do
  local time, count, delayMs, counted = parseReceipt(ARGV[4 + 2 * i])
  if not scores[i] then
    answer[i + 1] = stateOf(uid)
  elseif tonumber(scores[i]) ~= time and not isSameDelivery(uid, time, count) then
    answer[i + 1] = 'redelivered'
  elseif seen[uid] then
    answer[i + 1] = left
  else
    answer[i + 1], seen[uid] = 'done', true
    local score = at
    if step == 'release' then
      score = delayMs > 0 and digits(now + delayMs * 1000 + i) or enqueuedUs(KEYS[3], uid) or at
      if counted then
        counts[#counts + 1] = uid
        counts[#counts + 1] = digits(earlierDeliveries(KEYS[8], uid) + 1)
      end
    end
    uids[#uids + 1] = uid
    times[#times + 1] = score
    times[#times + 1] = uid
  end
end
local isFetching = ARGV[4] ~= '0'
if #uids > 0 then
  mustAllow('HSET', KEYS[1])
  if step ~= 'extend' then mustAllow('ZREM', KEYS[5]) end
  if #counts > 0 then mustAllow('HSET', KEYS[8]) end
  -- The first write needs no check, because its failure changes nothing. The check only names the cause.
  local added = redis.pcall('ZADD', target, unpack(times, 1, math.min(#times, CHUNK)))
  if type(added) == 'table' then
    mustAllow('ZADD', target, 'zset')
    return added
  end
  callInChunks('ZADD', target, times, CHUNK + 1)
  writeClock(KEYS[1], isFetching and now + 1 or now)
  if step ~= 'extend' then callInChunks('ZREM', KEYS[5], uids) end
  callInChunks('HSET', KEYS[8], counts)
  if step == 'release' then notify(ARGV[3], digits(#uids)) end
end
if not isFetching then return { answer } end
-- The caller must learn what was settled, even if the fetch fails.
local ok, fetched = pcall(function()
  return fetch(#uids == 0 and KEYS[1] or nil, KEYS[3], KEYS[4], KEYS[5], KEYS[8], leaseUs(settings), now + 1, ARGV[4])
end)
return { answer, ok and fetched or nil }
