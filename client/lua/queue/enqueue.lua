-- Puts what the filter accepted of the storage's uids in (from, to] into a queue, and moves the watermark.
-- KEYS meta, queues, watermark; msgs, counter and idle of the queue; counter and bytime of the storage. ARGV queue,
-- from, to, channel, samples ('uid:published' of messages the filter saw), then for each accepted message its storage
-- uid, time of publishing and body. Answers {1, watermark}, or {0, watermark} and does nothing when the watermark is
-- not at `from` or the storage no longer is the one the caller read. {-1, 0}: there is no such queue.
-- include ../common/_checks.lua
-- include _guards.lua
-- include _clock.lua
-- include _appending.lua
local mark = redis.call('HGET', KEYS[3], ARGV[1])
if not mark and redis.call('HEXISTS', KEYS[2], ARGV[1]) == 0 then return { -1, '0' } end
mark = mark or '0'
if mark ~= ARGV[2] then return { 0, mark } end
local uids, times = {}, {}
for uid, published in string.gmatch(ARGV[5], '(%d+):(%d+)') do
  uids[#uids + 1], times[#times + 1] = uid, tonumber(published)
end
local isOneCall = #uids > 1 and #uids <= CHUNK
local scores = isOneCall and redis.call('ZMSCORE', KEYS[8], unpack(uids))
-- A sample that is stored shows how far the storage's counter has come at least.
local to, reached = tonumber(ARGV[3]), 0
for i, uid in ipairs(uids) do
  local stored = scores and scores[i] or not scores and redis.call('ZSCORE', KEYS[8], uid)
  if stored and tonumber(stored) ~= times[i] then return { 0, mark } end
  if stored then reached = tonumber(uid) end
end
if to > reached and to > tonumber(redis.call('GET', KEYS[7]) or '0') then return { 0, mark } end
local count = (#ARGV - 5) / 3
if count > 0 then
  local now = readClock(KEYS[1])
  if not now then return redis.error_reply(GONE) end
  mustAllow('HSET', KEYS[1])
  mustAllow('HSET', KEYS[3])
  local heads, bodies = {}, {}
  for i = 1, count do
    local at = 3 * i + 3
    heads[i], bodies[i] = ARGV[at + 1] .. ' ' .. ARGV[at], ARGV[at + 2]
  end
  append(KEYS[4], KEYS[5], KEYS[6], ARGV[4], now, heads, bodies)
  writeClock(KEYS[1], now + count - 1)
end
redis.call('HSET', KEYS[3], ARGV[1], ARGV[3])
return { 1, ARGV[3] }
