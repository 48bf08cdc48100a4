#!lua flags=allow-oom
-- Removes the oldest records of a partition for as long as they have expired. It judges each record itself, so it is
-- safe on a log that was recreated since the caller looked.
-- KEYS as in _log.lua   ARGV 1 the highest offset that may go, 2 the time in ms before which records have expired
-- Returns why it stopped, as visit_records does.
-- include ../common/_checks.lua
-- include _need.lua
-- include _log.lua

local before_ms = tonumber(ARGV[2])
local has_expired = false
local kept, stop = visit_records(0, tonumber(ARGV[1]), function(record)
  if (tonumber(record.time) or 0) >= before_ms then return true end
  has_expired = true
end)
if has_expired then
  need('ZREMRANGEBYSCORE', KEYS[2], '0', '0')
  redis.call('XTRIM', KEYS[1], 'MINID', decimal(kept))
  redis.call('ZREMRANGEBYSCORE', KEYS[2], '-inf', '(' .. decimal(kept))
end
return stop
