#!lua flags=allow-oom
-- Lists a storage's name; a script, so that a consumer can start on a full server. KEYS the set of names. ARGV name.
return redis.call('SADD', KEYS[1], ARGV[1])
