-- The dispatch ids that MBMATERIALIZE keeps: two hashes of id and offset, one for each period, and a small hash that
-- describes them (docs/format/mailbox.md). Their names begin with `dispatches`, the key of the shard's sorted set.
-- Answers nil for a shard that has none.
local function periods_of(dispatches)
  local key = dispatches .. ':periods'
  local fields = redis.call('HMGET', key, 'current', 'previous_end', 'forgotten')
  if not fields[1] then return nil end
  local other = fields[1] == '1' and '0' or '1'
  return {
    key = key, other = other,
    current = dispatches .. (other == '0' and ':1' or ':0'), previous = dispatches .. ':' .. other,
    previous_end = tonumber(fields[2]) or EMPTY, forgotten = tonumber(fields[3]) or EMPTY,
  }
end

-- Whether a stored offset counts. Ids above the lowest W were added before the watermarks were restored from a copy.
local function is_known(periods, offset, lowest)
  return offset ~= nil and offset > periods.forgotten and offset <= lowest
end

-- The offset of the record that has had this id, or nil.
local function period_offset(periods, id, lowest)
  if not periods then return nil end
  for _, key in ipairs({ periods.current, periods.previous }) do
    local offset = tonumber(redis.call('HGET', key, id))
    if is_known(periods, offset, lowest) then return offset end
  end
end
