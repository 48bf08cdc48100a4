-- What MBMATERIALIZE does, for a server that lacks that command or a user who may not call it: records of one shard
-- with one recipient each, which each expect the one before, are deduplicated, written by one MBAPPEND, and passed by
-- the watermark of all lanes. New dispatch ids go into the sorted set.
-- KEYS 1 wm, 2 dispatches, 3 dispatches of earlier logs, then mbmeta and the stream of each record
-- ARGV 1 epoch, 2 expected_previous of the first record, 3 retention, 4 seconds the clock is ahead; then for each
-- record its dispatch_id and its group as MBAPPEND takes it
-- Returns for each record an outcome of materialize_fresh_single_recipient.lua or its error, or one error for all.
-- include ../client/_checks.lua
-- include _need.lua
-- include _watermark.lua
-- include _lowest_lane.lua
-- include _periods.lua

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
