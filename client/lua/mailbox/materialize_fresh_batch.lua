-- materialize_fresh_single_recipient.lua for records of one shard and epoch that each expect the one before. They share
-- the calls for the watermark, the clock and the dispatches.
-- KEYS 1 wm, 2 dispatches, 3 dispatches of earlier logs, then KEYS 3 to 6 of that script for each record
-- ARGV 1 epoch, 2 expected_previous of the first record, 3 retention, 4 seconds the clock is ahead, 5 layout; then for
-- each record the number of its other arguments, log_offset, dispatch_id, day, for a stream seq and seq - 1 in decimal,
-- and its events
-- Returns the outcome or error of each record, or one error for all of them.
-- include ../common/_checks.lua
-- include _need.lua
-- include _watermark.lua
-- include _lowest_lane.lua
-- include _retention.lua
-- include _promote.lua
-- include _append.lua

local KEYS, FIRST_RECORD = KEYS, 6
local blob, layout = watermark(KEYS[1], ARGV[1])
if not blob then return layout end
local w, floor, equal = lowest_lane(blob)
if not w then return floor end
need_each('HSET', KEYS[1], '', '')
need_each('ZADD', KEYS[2], '0', '')
local time = tonumber(redis.call('TIME')[1])
local has_earlier = redis.call('EXISTS', KEYS[3]) == 1
local stored_w, claimed, claims = w, {}, {}

local ids, next_at = {}, FIRST_RECORD
for i = 1, (#KEYS - 3) / 4 do
  ids[i] = ARGV[next_at + 2]
  next_at = next_at + 1 + whole(ARGV[next_at])
end
local stored = redis.call('ZMSCORE', KEYS[2], unpack(ids))

local group = { prefix = string.format('%04x', ARGV[1]), retention = tonumber(ARGV[3]), ahead = tonumber(ARGV[4]),
  is_stream = ARGV[5] == 'stream', offset = tonumber(ARGV[2]) or EMPTY }

local function materialize(key, at, last)
  local expected, offset, id = group.offset, tonumber(ARGV[at]), ARGV[at + 1]
  group.seq, group.offset, group.score, group.day = seq_text(group.prefix, offset), offset, ARGV[at], ARGV[at + 2]
  group.first, group.last = at + 3, last
  if group.is_stream then group.id, group.previous_id, group.first = ARGV[at + 3], ARGV[at + 4], at + 5 end
  if w >= offset then return 'past' end
  if not equal then return 'diverged' end
  if w ~= expected then return 'gap' end
  local seen = claimed[id] or stored[key / 4]
  local is_duplicate = seen and tonumber(seen) ~= offset
  if has_earlier and not seen then is_duplicate = redis.call('ZSCORE', KEYS[3], id) end
  local outcome, fault = 'duplicate', nil
  if not is_duplicate then
    outcome, fault = append(KEYS[key], KEYS[key + 1], KEYS[key + 2], KEYS[key + 3], group, time)
    if not outcome then return fault end
    if not seen then
      local n = #claims
      claimed[id], claims[n + 1], claims[n + 2] = offset, ARGV[at], id
    end
  end
  w = offset
  if floor == EMPTY then floor = offset end
  return outcome
end

-- Errors are caught so that the records before them still get their claims and their watermark.
local outcomes, last, failure = {}, FIRST_RECORD - 1, nil
for key = 4, #KEYS, 4 do
  local at = last + 2
  last = last + 1 + whole(ARGV[last + 1])
  local ok, outcome = pcall(materialize, key, at, last)
  if not ok then
    outcome = type(outcome) == 'table' and outcome or redis.error_reply(outcome)
    -- Any other error is not the record's fault, and clients act on READONLY and the like only as a whole reply.
    if not string.find(outcome.err, 'WRONGTYPE', 1, true) then
      failure = outcome
      break
    end
  end
  outcomes[key / 4] = outcome
end
if #claims > 0 then redis.call('ZADD', KEYS[2], unpack(claims)) end
if w ~= stored_w then redis.call('HSET', KEYS[1], 'wm_layout', 'packed-v2', 'wm_blob', record(w, floor)) end
-- A whole reply that is an error says that the watermark has not moved.
if failure and w == stored_w then return failure end
outcomes[#outcomes + 1] = failure
return outcomes
