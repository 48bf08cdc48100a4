#!lua flags=allow-oom
-- A fetch, as _fetching.lua describes it. KEYS meta, queues, msgs, idle, consuming, deliveries. ARGV queue, count.
-- include ../common/_checks.lua
-- include _guards.lua
-- include _clock.lua
-- include _leases.lua
-- include _fetching.lua
local settings = redis.call('HGET', KEYS[2], ARGV[1])
if not settings then return redis.error_reply('MQNOQUEUE ' .. ARGV[1]) end
local now = readClock(KEYS[1])
if not now then return redis.error_reply(GONE) end
return fetch(KEYS[1], KEYS[3], KEYS[4], KEYS[5], KEYS[6], leaseUs(settings), now, ARGV[2])
