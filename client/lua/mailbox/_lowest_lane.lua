-- The lowest W of a blob, the W_floor of lane 0, and whether all lanes are equal; or nil and the error.
local function lowest_lane(blob)
  local lowest, floor = lane(blob, 0)
  if not lowest then return nil, damaged('lane 0: ' .. floor) end
  local equal = true
  for i = 1, #blob / LANE_BYTES - 1 do
    local w, other_floor = lane(blob, i * LANE_BYTES)
    if not w then return nil, damaged('lane ' .. i .. ': ' .. other_floor) end
    equal = equal and w == lowest and other_floor == floor
    if w < lowest then lowest = w end
  end
  return lowest, floor, equal
end
