-- The checks of client/_checks.lua in a form that ends the script from any depth.
local function need(command, key, ...)
  local refusal = denied(command, key, ...)
  if refusal then error(refusal) end
end

-- As need, for a command with one key that a batch runs for many. A key pattern that admits the empty key admits all.
local on_any_key = {}
local function need_each(command, key, ...)
  if on_any_key[command] == nil then on_any_key[command] = allowed(command, '', ...) end
  if not on_any_key[command] then need(command, key, ...) end
end

local function need_type(key, expected)
  local refusal = wrongType(key, expected)
  if refusal then error(refusal) end
end
