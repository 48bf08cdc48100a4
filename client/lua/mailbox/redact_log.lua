#!lua flags=allow-oom
-- Takes one user out of the next records of a partition. A stream cannot change an entry, so the rest of the record
-- moves to the sorted set. Only the last record is written again in the stream, where owners look for the log's end.
-- KEYS as in _log.lua   ARGV 1 the first offset, 2 the last offset, 3 the user
-- Returns {the offset to go on from, why it stopped, the last offset that it changed or -1}.
-- include ../common/_checks.lua
-- include _need.lua
-- include _log.lua

local user = ARGV[3]

-- The recipients of dispatch-record.ts without the user; nil if the user is not among them. Raises if they are cut.
local function without_user(body)
  local count, at = struct.unpack('>I4', body)
  local others = {}
  for _ = 1, count do
    local from, name, events = at, nil, nil
    name, events, at = struct.unpack('>I2c0I2', body, at)
    for _ = 1, events do
      at = at + 5 + string.byte(body, at + 4)
      at = at + 4 + struct.unpack('>I4', body, at)
    end
    if name ~= user then others[#others + 1] = string.sub(body, from, at - 1) end
  end
  return #others < count and struct.pack('>I4', #others) .. table.concat(others) or nil
end

local info
local function stream_info()
  if info then return info end
  need('ZREM', KEYS[2], '')
  need('XDEL', KEYS[1], '0')
  need('XSETID', KEYS[1], '0')
  need('XADD', KEYS[1], '*', 'd', '')
  local raw = redis.call('XINFO', 'STREAM', KEYS[1])
  info = {}
  for i = 1, #raw, 2 do info[raw[i]] = raw[i + 1] end
  return info
end

-- A full disk can refuse any write that adds data, so the record is in the set for as long as it is not in the stream.
local function replace(record, body)
  local offset = decimal(record.offset)
  local stream = record.entry_id and stream_info()
  local head = table.concat({ offset, record.time, #record.dispatch_id, record.dispatch_id }, ' ')
  redis.call('ZADD', KEYS[2], offset, head .. body)
  if not stream then return redis.call('ZREM', KEYS[2], head .. record.body) end
  local last_id, deleted = stream['last-generated-id'], stream['max-deleted-entry-id']
  redis.call('XDEL', KEYS[1], record.entry_id)
  -- max-deleted-entry-id tells of lost records, and this one is not lost. XSETID cannot set it to 0-0.
  redis.call('XSETID', KEYS[1], last_id, 'MAXDELETEDID', deleted == '0-0' and '0-1' or deleted)
  if record.entry_id ~= last_id then return end
  redis.call('XSETID', KEYS[1], decimal(record.offset - 1) .. '-1')
  redis.call('XADD', KEYS[1], last_id, 'd', record.dispatch_id, 't', record.time, 'b', body)
  redis.call('ZREM', KEYS[2], head .. body)
end

local changed = -1
local next_offset, stop = visit_records(tonumber(ARGV[1]), tonumber(ARGV[2]), function(record)
  if not (string.find(record.body, user, 1, true) and string.find(record.time, '^%d+$')) then return end
  local is_whole, body = pcall(without_user, record.body)
  if not (is_whole and body) then return end
  replace(record, body)
  changed = record.offset
end)
return { next_offset, stop, changed }
