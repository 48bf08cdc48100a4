#!lua flags=allow-oom
-- Deletes a queue. KEYS meta, queues, watermark, then the keys of the queue. ARGV queue, channel.
-- Answers 1 when there was one.
-- include ../common/_checks.lua
-- include _guards.lua
for i = 1, 3 do mustAllow('HDEL', KEYS[i], 'hash') end
redis.call('UNLINK', unpack(KEYS, 4))
redis.call('HDEL', KEYS[1], 'floor:' .. ARGV[1])
redis.call('HDEL', KEYS[3], ARGV[1])
notify(ARGV[2], 'queues')
return redis.call('HDEL', KEYS[2], ARGV[1])
