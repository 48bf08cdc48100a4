-- What the scripts that remove a whole mailbox share.

-- Adds the names of all day buckets that can exist now. `ahead`: seconds the clock is ahead.
local function add_buckets(keys, before_day, after_day, ahead)
  local today = math.floor((tonumber(redis.call('TIME')[1]) + tonumber(ahead)) / DAY_S)
  for day = today - SPAN_DAYS - 1, today + SPAN_DAYS do
    keys[#keys + 1] = before_day .. string.format('%d', day) .. after_day
  end
  return keys
end
