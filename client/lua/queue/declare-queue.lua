#!lua flags=allow-oom
-- Makes a queue, or gives an old one new settings. KEYS meta, queues, watermark, counter of the storage. ARGV queue,
-- settings as JSON, 'start' or 'end', channel. Answers 1 when it was made now.
-- include ../common/_checks.lua
-- include _guards.lua
if redis.call('HEXISTS', KEYS[1], 'clock') == 0 then return redis.error_reply('MQGONE the storage was destroyed') end
local mark = ARGV[3] == 'end' and redis.call('GET', KEYS[4]) or '0'
mustAllow('HSET', KEYS[3], 'hash')
local made = redis.call('HSET', KEYS[2], ARGV[1], ARGV[2])
if made == 1 then redis.call('HSET', KEYS[3], ARGV[1], mark) end
notify(ARGV[4], 'queues')
return made
