-- The records of a partition of the dispatch log. KEYS 1 the stream, 2 its redacted records

-- These bound how long one script blocks other clients.
local RECORDS_MAX, BYTES_MAX, READ_MAX = 1000, 1048576, 32

local function decimal(number) return string.format('%d', number) end

-- The first `count` records from offset `from` to `last`. An entry that is no record has only an offset and no time.
local function records_in(from, last, count)
  local found = {}
  for i, entry in ipairs(redis.call('XRANGE', KEYS[1], decimal(from), decimal(last), 'COUNT', count)) do
    local fields = #entry[2] == 6 and entry[2] or {}
    found[i] = { offset = tonumber(string.match(entry[1], '^%d+')), entry_id = entry[1], dispatch_id = fields[2],
      time = fields[4], body = fields[6] or '' }
  end
  for _, member in ipairs(redis.call('ZRANGEBYSCORE', KEYS[2], decimal(from), decimal(last), 'LIMIT', 0, count)) do
    local offset, time, id_bytes, at = string.match(member, '^(%d+) (%d+) (%d+) ()')
    found[#found + 1] = { offset = tonumber(offset), dispatch_id = string.sub(member, at, at + id_bytes - 1),
      time = time, body = string.sub(member, at + id_bytes) }
  end
  table.sort(found, function(a, b) return a.offset < b.offset end)
  while #found > count do table.remove(found) end
  return found
end

-- Visits the records from offset `from` to `last`. Returns the offset at which it stopped, and why: 'end', 'more' after
-- as much as one script may read, or 'found' if `visit` returned true for the record at that offset.
local function visit_records(from, last, visit)
  local records, bytes = 0, 0
  while records < RECORDS_MAX and bytes < BYTES_MAX do
    local found = records_in(from, last, math.min(records + 1, READ_MAX))
    if #found == 0 then return from, 'end' end
    for _, record in ipairs(found) do
      if visit(record) then return record.offset, 'found' end
      from, records, bytes = record.offset + 1, records + 1, bytes + #record.body
    end
  end
  return from, 'more'
end
