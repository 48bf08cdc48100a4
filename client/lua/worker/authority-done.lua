#!lua flags=allow-oom
-- Records completions. KEYS those of _unfinished.lua, done. ARGV job id and record of each. The first record of a job
-- stays. An empty record only unregisters the job.
-- include ../common/_checks.lua
-- include _unfinished.lua
local refusal = cannotUnregister()
if refusal then return refusal end
local fresh, ids = {}, {}
for i = 1, #ARGV, 2 do
  ids[#ids + 1] = ARGV[i]
  fresh[#ids] = ARGV[i + 1] == '' and 0 or redis.call('HSETNX', KEYS[3], ARGV[i], ARGV[i + 1])
end
unregister(unpack(ids))
return fresh
