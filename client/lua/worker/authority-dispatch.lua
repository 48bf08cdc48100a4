-- Registers a job and adds it to its stream. KEYS jobs, done, dead, stream, streams of jobs. ARGV job id, description
-- (JSON without the entry's id), then the fields. Answers {1, entry id}; {0, ''} when the job is done or dead,
-- {0, entry id} when it is registered already; {-1, stream} when it is registered for another stream.
-- include ../common/_checks.lua
if redis.call('HEXISTS', KEYS[2], ARGV[1]) == 1 or redis.call('HEXISTS', KEYS[3], ARGV[1]) == 1 then
  return { 0, '' }
end
local known, stream = redis.call('HGET', KEYS[1], ARGV[1]), redis.call('HGET', KEYS[5], ARGV[1])
if known then
  if stream and stream ~= KEYS[4] then return { -1, stream } end
  return { 0, string.match(known, '^(%S+) ') or '' }
end
local refusal = denied('HSET', KEYS[1], '', '')
if refusal then return refusal end
local id = redis.call('XADD', KEYS[4], '*', unpack(ARGV, 3))
redis.call('HSET', KEYS[1], ARGV[1], id .. ' ' .. ARGV[2])
redis.call('HSET', KEYS[5], ARGV[1], KEYS[4])
return { 1, id }
