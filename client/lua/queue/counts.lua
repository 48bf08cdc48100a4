#!lua flags=no-writes
-- The sizes of a queue at one moment. KEYS msgs, idle, consuming, confirmed, dropped.
local sizes = { redis.call('HLEN', KEYS[1]) }
for i = 2, 5 do sizes[i] = redis.call('ZCARD', KEYS[i]) end
return sizes
