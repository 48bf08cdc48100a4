-- Checks for a script to make before its first write, because the server does not roll back. Each returns an error
-- reply for the script to return, or nil, so that they chain with `or`.
local allowed = redis.acl_check_cmd or function() return true end

-- Takes a command with a valid number of arguments; only its name and keys matter.
local function denied(command, key, ...)
  if allowed(command, key, ...) then return nil end
  return redis.error_reply('NOPERM this user may not run ' .. command .. ' on ' .. key)
end

-- A missing key passes.
local function wrongType(key, expected)
  if not allowed('TYPE', key) then return denied('TYPE', key) end
  local found = redis.call('TYPE', key).ok
  if found == expected or found == 'none' then return nil end
  return redis.error_reply('WRONGTYPE ' .. key .. ' holds a ' .. found .. ', expected a ' .. expected)
end
