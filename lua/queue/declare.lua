#!lua flags=allow-oom
-- Makes a storage. KEYS meta. ARGV policy as JSON. Answers 1 when it was made now.
if redis.call('HGET', KEYS[1], 'clock') then return 0 end
redis.call('HSET', KEYS[1], 'clock', '0', 'version', '1', 'expirationPolicy', ARGV[1])
return 1
