-- The checks of client/_checks.lua in a form that ends the script from any depth.
local function need(command, key, ...)
  local refusal = denied(command, key, ...)
  if refusal then error(refusal) end
end

local function need_type(key, expected)
  local refusal = wrongType(key, expected)
  if refusal then error(refusal) end
end
