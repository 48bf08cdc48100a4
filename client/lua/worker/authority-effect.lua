#!lua flags=allow-oom
-- Does a job's effect and records its completion, once. KEYS those of _unfinished.lua, progress, done, then the keys
-- of the effect. ARGV job id, record, then the commands, each as its number of words and the words. Answers 1
-- when it was done now. If a command fails in spite of the checks, the number and a digest of those before it are
-- stored, and the next call resumes at the one that failed.
-- include ../common/_checks.lua
-- include _unfinished.lua
-- include _effect-checks.lua
if redis.call('HEXISTS', KEYS[4], ARGV[1]) == 1 then return 0 end
local commands, at = {}, 3
while at <= #ARGV do
  local words = tonumber(ARGV[at])
  commands[#commands + 1] = { unpack(ARGV, at + 1, at + words) }
  at = at + words + 1
end

local function progressOf(count)
  local digest = ''
  for i = 1, math.min(count, #commands) do digest = redis.sha1hex(digest .. table.concat(commands[i], '\0')) end
  return count .. ' ' .. digest
end

local progress = redis.call('HGET', KEYS[3], ARGV[1])
local applied = progress and tonumber(string.match(progress, '^%d+')) or 0
if progress and progress ~= progressOf(applied) then
  return redis.error_reply('ERR an earlier attempt applied ' .. applied .. ' commands that differ from these')
end
local refusal = denied('HSET', KEYS[4], '', '') or cannotUnregister() or predictedFailure(commands, applied + 1)
if refusal then return refusal end
for i = applied + 1, #commands do
  local reply = redis.pcall(unpack(commands[i]))
  if type(reply) == 'table' and reply.err then
    if i == 1 then return reply end
    redis.call('HSET', KEYS[3], ARGV[1], progressOf(i - 1))
    return redis.error_reply(reply.err .. ' (command ' .. i .. ' of the effect; those before it are applied)')
  end
end
redis.call('HSET', KEYS[4], ARGV[1], ARGV[2])
unregister(ARGV[1])
if progress then redis.call('HDEL', KEYS[3], ARGV[1]) end
return 1
