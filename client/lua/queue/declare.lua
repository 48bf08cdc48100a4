#!lua flags=allow-oom
-- Makes a storage. KEYS meta. ARGV policy as JSON.
-- Answers {1 if it was made now or else 0, then those of Millrace's queue commands that this user may run here}.
local answer = { 0 }
for _, command in ipairs({ 'MQSTORE', 'MQFETCH' }) do
  local isKnown, isAllowed = pcall(redis.acl_check_cmd, command, 1, KEYS[1])
  if isKnown and isAllowed then answer[#answer + 1] = command end
end
if redis.call('HGET', KEYS[1], 'clock') then return answer end
redis.call('HSET', KEYS[1], 'clock', '0', 'version', '1', 'expirationPolicy', ARGV[1])
answer[1] = 1
return answer
