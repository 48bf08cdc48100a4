#!lua flags=allow-oom
-- Records who was first. KEYS a hash with the first stream in the field '', and the first group of each stream. ARGV
-- stream, group. Answers {first stream, first group of the stream}.
redis.call('HSETNX', KEYS[1], '', ARGV[1])
redis.call('HSETNX', KEYS[1], ARGV[1], ARGV[2])
return redis.call('HMGET', KEYS[1], '', ARGV[1])
