-- materialize_fresh_single_recipient.lua for several records of one shard and epoch, which share the calls for the
-- watermark, the clock and the dispatches.
-- KEYS 1 wm, 2 dispatches, 3 dispatches of earlier logs, then KEYS 3 to 6 of that script for each record
-- ARGV 1 epoch, then for each record the number of its arguments and that script's ARGV from 2 on
-- Returns the outcome or error of each record, or one error for all of them.
-- include ../client/_checks.lua
-- include _need.lua
-- include _watermark.lua
-- include _lowest_lane.lua
-- include _retention.lua
-- include _promote.lua
-- include _append.lua

local blob, layout = watermark(KEYS[1], ARGV[1])
if not blob then return layout end
local w, floor, equal = lowest_lane(blob)
if not w then return floor end
need('HSET', KEYS[1], '', '')
need('ZADD', KEYS[2], '0', '')
local time = tonumber(redis.call('TIME')[1])
local has_earlier = redis.call('EXISTS', KEYS[3]) == 1
local stored_w, claimed, claims = w, {}, {}

local function materialize(key, at, last)
  local offset, id = tonumber(ARGV[at + 1]), ARGV[at + 2]
  if w >= offset then return 'past' end
  if not equal then return 'diverged' end
  if w ~= (tonumber(ARGV[at]) or EMPTY) then return 'gap' end
  local seen = claimed[id] or redis.call('ZSCORE', KEYS[2], id)
  local is_duplicate = seen and tonumber(seen) ~= offset
  if has_earlier and not seen then is_duplicate = redis.call('ZSCORE', KEYS[3], id) end
  local outcome, fault = 'duplicate', nil
  if not is_duplicate then
    outcome, fault = append(KEYS[key], KEYS[key + 1], KEYS[key + 2], KEYS[key + 3], at + 3, last, time)
    if not outcome then return fault end
    if not seen then
      local n = #claims
      claimed[id], claims[n + 1], claims[n + 2] = offset, ARGV[at + 1], id
    end
  end
  w = offset
  if floor == EMPTY then floor = offset end
  return outcome
end

-- Errors are caught so that the records before them still get their claims and their watermark.
local outcomes, last, failure = {}, 1, nil
for key = 4, #KEYS, 4 do
  local at = last + 2
  last = last + 1 + tonumber(ARGV[last + 1])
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
return failure or outcomes
