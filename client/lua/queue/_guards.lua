-- What every queue script does around its writes: it checks first, and notifies last.
-- Needs ../common/_checks.lua.

-- Arguments after the key that give a command a valid arity.
local SAMPLE_ARGUMENTS = { HSET = { 0, 0 }, ZADD = { 0, 0 }, UNLINK = {}, TYPE = {} }
local ONE_ARGUMENT = { 0 }

-- Whether the user may run a command on all keys of the storage. A key pattern that admits the keys' common prefix,
-- which is no key itself, admits what follows it too. So one probe serves a whole run.
local everywhere, prefix = {}, string.match(KEYS[1], '^.*:')
local function isAllowedEverywhere(command)
  if everywhere[command] == nil then
    everywhere[command] = allowed(command, prefix, unpack(SAMPLE_ARGUMENTS[command] or ONE_ARGUMENT)) or false
  end
  return everywhere[command]
end

-- Ends the script unless `command` will succeed on `key`. `kind` is left out where a read has proved the key's type.
local function mustAllow(command, key, kind)
  if not isAllowedEverywhere(command) then
    local refusal = denied(command, key, unpack(SAMPLE_ARGUMENTS[command] or ONE_ARGUMENT))
    if refusal then error(refusal) end
  end
  if kind then mustAllow('TYPE', key) end
  local found = kind and redis.pcall('TYPE', key).ok
  if found and found ~= kind and found ~= 'none' then error(wrongType(key, kind)) end
end

-- Listeners also poll, so a user without the channel only delays them.
local function notify(channel, text)
  if allowed('PUBLISH', channel, text) then redis.pcall('PUBLISH', channel, text) end
end
