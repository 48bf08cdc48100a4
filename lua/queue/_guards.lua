-- What every queue script does around its writes: it checks first, and notifies last.
-- Needs ../client/_checks.lua.

-- Arguments after the key that give a command a valid arity.
local SAMPLE_ARGUMENTS = { HSET = { 0, 0 }, ZADD = { 0, 0 }, UNLINK = {} }
local ONE_ARGUMENT = { 0 }

-- Whether the user has TYPE, which is an optional right. One probe serves all keys of a run.
local mayType

-- Ends the script unless `command` will succeed on `key`. `kind` is left out where a read has proved the key's type.
local function mustAllow(command, key, kind)
  local refusal = denied(command, key, unpack(SAMPLE_ARGUMENTS[command] or ONE_ARGUMENT))
  if refusal then error(refusal) end
  if kind and mayType == nil then mayType = allowed('TYPE', key) or false end
  local found = kind and mayType and redis.pcall('TYPE', key).ok
  if found and found ~= kind and found ~= 'none' then error(wrongType(key, kind)) end
end

-- Listeners also poll, so a user without the channel only delays them.
local function notify(channel, text)
  if allowed('PUBLISH', channel, text) then redis.pcall('PUBLISH', channel, text) end
end
