-- Generated from lua/mailbox by npm run docs.
-- What MBMATERIALIZE does, for a server that lacks that command or a user who may not call it: records of one shard
-- with one recipient each, which each expect the one before, are deduplicated, written by one MBAPPEND, and passed by
-- the watermark of all lanes. New dispatch ids go into the sorted set.
-- KEYS 1 wm, 2 dispatches, 3 dispatches of earlier logs, then mbmeta and the stream of each record
-- ARGV 1 epoch, 2 expected_previous of the first record, 3 retention, 4 seconds the clock is ahead; then for each
-- record its dispatch_id and its group as MBAPPEND takes it
-- Returns for each record an outcome of materialize_fresh_single_recipient.lua or its error, or one error for all.
-- Checks for a script to make before its first write, because the server does not roll back. Each returns an error
-- reply for the script to return, or nil, so that they chain with `or`.
local allowed = redis.acl_check_cmd or function() return true end

-- Takes a command with a valid number of arguments; only its name and keys matter.
local function denied(command, key, ...)
  if allowed(command, key, ...) then return nil end
  return redis.error_reply('NOPERM this user may not run ' .. command .. ' on ' .. key)
end

-- A missing key passes. So does every key of a user without TYPE, which is an optional right.
local function wrongType(key, expected)
  if not allowed('TYPE', key) then return nil end
  local found = redis.call('TYPE', key).ok
  if found == expected or found == 'none' then return nil end
  return redis.error_reply('WRONGTYPE ' .. key .. ' holds a ' .. found .. ', expected a ' .. expected)
end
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
-- Watermarks of a shard, wm:{shard}: a hash of exactly three fields. The bytes are drawn in docs/format/mailbox.md.
-- A blob of 19 bytes says by its length that all 64 lanes are equal; nothing is compared or repeated then.
local LANE_BYTES, LANES, BLOB_BYTES = 19, 64, 1216
local EMPTY = -1 -- W of an empty lane

local function damaged(reason) return redis.error_reply('MBXWATERMARK ' .. reason) end

-- Answers blob, layout, epoch; or nil and the error. `epoch` is the caller's, nil for readers.
local function watermark(key, epoch)
  local raw = redis.call('HGETALL', key)
  if #raw ~= 6 then
    if #raw == 0 then return nil, redis.error_reply('MBXNOTOPEN the shard has no watermarks yet') end
    if #raw == 384 then
      return nil, redis.error_reply('MBXLEGACY the watermarks are in the layout of 192 fields')
    end
    return nil, damaged('the hash has ' .. #raw / 2 .. ' fields, not 3')
  end
  local layout, stored, blob
  for i = 1, 5, 2 do
    local name = raw[i]
    if name == 'wm_blob' then blob = raw[i + 1]
    elseif name == 'wm_epoch' then stored = raw[i + 1]
    elseif name == 'wm_layout' then layout = raw[i + 1] end
  end
  if not (layout and stored and blob) then return nil, damaged('a field has another name') end
  if layout == 'packed-v2' then
    if #blob ~= LANE_BYTES and #blob ~= BLOB_BYTES then
      return nil, damaged('wm_blob of packed-v2 has ' .. #blob .. ' bytes, not 19 or 1216')
    end
  elseif layout == 'packed-v1' then
    if #blob ~= BLOB_BYTES then return nil, damaged('wm_blob of packed-v1 has ' .. #blob .. ' bytes, not 1216') end
  else
    return nil, damaged('wm_layout is unknown')
  end
  if stored ~= epoch then
    local number = string.find(stored, '^[1-9]%d?%d?%d?%d?$') and tonumber(stored)
    if not number or number > 65535 then return nil, damaged('wm_epoch is no epoch') end
    if epoch and number > tonumber(epoch) then
      return nil, redis.error_reply('MBXFENCED epoch ' .. epoch .. ' is over, the shard is in ' .. stored)
    elseif epoch then
      return nil, redis.error_reply('MBXNOTOPEN epoch ' .. epoch .. ' is not open, the shard is in ' .. stored)
    end
  end
  return blob, layout, stored
end

-- W and W_floor of the record at byte `at` (from 0), EMPTY when the lane is empty; or nil and what is wrong with it.
local function lane(blob, at)
  local presence, w, floor, recomputed = struct.unpack('>BI6I6I6', blob, at + 1)
  if presence == 1 then
    if w ~= recomputed then return nil, 'W differs from W_recomputed' end
    if w < floor then return nil, 'W is below W_floor' end
    return w, floor
  end
  if presence ~= 0 then return nil, 'presence is neither 0 nor 1' end
  if w + floor + recomputed ~= 0 then return nil, 'an empty lane holds bytes' end
  return EMPTY, EMPTY
end

local function record(w, floor) return struct.pack('>BI6I6I6', 1, w, floor, w) end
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

local KEYS, ARGV = KEYS, ARGV
local blob, layout = watermark(KEYS[1], ARGV[1])
if not blob then return layout end
local w, floor, equal = lowest_lane(blob)
if not w then return floor end
need('HSET', KEYS[1], '', '')
need('ZADD', KEYS[2], '0', '')

-- starts[i] is the index of a record's dispatch_id in ARGV.
local count, starts, ids, offsets = (#KEYS - 3) / 2, { 5 }, {}, {}
for i = 1, count do
  local at = starts[i]
  ids[i], offsets[i], starts[i + 1] = ARGV[at], tonumber(ARGV[at + 1]), at + 3 + 3 * tonumber(ARGV[at + 2])
end
local stored = redis.call('ZMSCORE', KEYS[2], unpack(ids))
local earlier = redis.call('EXISTS', KEYS[3]) == 1 and redis.call('ZMSCORE', KEYS[3], unpack(ids)) or {}
local periods = periods_of(KEYS[2])

-- First, what each record comes to if no mailbox refuses one. `fresh` lists those that have to be written.
local outcomes, fresh, claimed = {}, {}, {}
local reached, expected = w, tonumber(ARGV[2]) or EMPTY
for i = 1, count do
  local offset = offsets[i]
  if reached >= offset then outcomes[i] = 'past'
  elseif not equal then outcomes[i] = 'diverged'
  elseif reached ~= expected then outcomes[i] = 'gap'
  else
    local seen = claimed[ids[i]] or period_offset(periods, ids[i], w) or (stored[i] and tonumber(stored[i]))
    if (seen and seen ~= offset) or (not seen and earlier[i]) then outcomes[i] = 'duplicate'
    else outcomes[i], fresh[#fresh + 1], claimed[ids[i]] = 'gap', i, offset end
    reached = offset
  end
  expected = offset
end

local function append()
  local words, n = { 2 * #fresh }, 1
  for k = 1, #fresh do
    local key = 2 + 2 * fresh[k]
    words[n + 1], words[n + 2], n = KEYS[key], KEYS[key + 1], n + 2
  end
  for _, word in ipairs({ ARGV[1], ARGV[3], 'STOP', 'AHEAD', ARGV[4], 'GROUPS' }) do words[n + 1], n = word, n + 1 end
  for k = 1, #fresh do
    for at = starts[fresh[k]] + 1, starts[fresh[k] + 1] - 1 do words[n + 1], n = ARGV[at], n + 1 end
  end
  return redis.call('MBAPPEND', unpack(words))
end

-- Then the writes. The watermark stops before a record that is refused.
local replies, claims, written, moved, is_stopped = #fresh > 0 and append() or {}, {}, 0, w, false
for i = 1, count do
  local is_whole = outcomes[i] == 'duplicate'
  if is_stopped then
    outcomes[i], is_whole = 'gap', false
  elseif fresh[written + 1] == i then
    written = written + 1
    outcomes[i] = replies[written]
    is_stopped = type(outcomes[i]) == 'table'
    is_whole = not is_stopped
    if is_whole and not stored[i] then claims[#claims + 1], claims[#claims + 2] = ARGV[starts[i] + 1], ids[i] end
  end
  if is_whole then
    moved = offsets[i]
    if floor == EMPTY then floor = moved end
  end
end
if #claims > 0 then redis.call('ZADD', KEYS[2], unpack(claims)) end
if moved ~= w then redis.call('HSET', KEYS[1], 'wm_layout', 'packed-v2', 'wm_blob', record(moved, floor)) end
return outcomes
