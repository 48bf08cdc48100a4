#!lua flags=allow-oom
-- Renews the leases of jobs whose entries were trimmed while a worker held them. KEYS leases, a sorted set of entry ids
-- by deadline. ARGV duration in ms, ids …. Without ids it returns those whose lease is still valid.
-- include ../common/_checks.lua
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
if #ARGV == 1 then return redis.call('ZRANGEBYSCORE', KEYS[1], string.format('(%d', now), '+inf') end
local refusal = denied('ZADD', KEYS[1], '0', '') or denied('PEXPIRE', KEYS[1], '1')
if refusal then return refusal end
local ttl = math.max(redis.call('PTTL', KEYS[1]), tonumber(ARGV[1]))
redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', string.format('%d', now))
for i = 2, #ARGV do redis.call('ZADD', KEYS[1], string.format('%d', now + ARGV[1]), ARGV[i]) end
redis.call('PEXPIRE', KEYS[1], string.format('%d', ttl))
return {}
