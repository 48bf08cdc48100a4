#!lua flags=allow-oom
-- Ends leases that have passed. KEYS meta, queues, msgs, idle, consuming, deliveries.
-- ARGV queue, how many at most, channel. Answers how many.
-- include ../common/_checks.lua
-- include _guards.lua
-- include _clock.lua
-- include _leases.lua
local settings = redis.call('HGET', KEYS[2], ARGV[1])
if not settings then return redis.error_reply('MQNOQUEUE ' .. ARGV[1]) end
local now = readClock(KEYS[1])
if not now then return redis.error_reply(GONE) end
local returned = returnExpired(KEYS[4], KEYS[5], KEYS[3], KEYS[6], now - leaseUs(settings), tonumber(ARGV[2]))
if returned > 0 then notify(ARGV[3], digits(returned)) end
return returned
