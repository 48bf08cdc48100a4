#!lua flags=allow-oom
-- Records that a job was given up. KEYS those of _unfinished.lua, done, dead. ARGV job id, reason.
-- include ../common/_checks.lua
-- include _unfinished.lua
if redis.call('HEXISTS', KEYS[3], ARGV[1]) == 1 then return 0 end
local refusal = cannotUnregister()
if refusal then return refusal end
redis.call('HSET', KEYS[4], ARGV[1], ARGV[2])
unregister(ARGV[1])
return 1
