-- Raises the epoch of a shard, or hands out one that waits for its owner. Everything in one step: the registry, the
-- boundary, the fence in wm_epoch, and what is forgotten of dispatches that were not yet materialized.
-- KEYS 1 registry, 2 boundaries, 3 splits, 4 wm, 5 dispatches, 6 dispatches of earlier logs
-- ARGV 1 'take' or 'raise' or 'fence', 2 owner, 3 kind (E1 to E4), 4 time in ms, 5 the epoch the caller thinks is
-- current or '', 6 an epoch known from elsewhere or '', 7 seconds an earlier log's dispatches are remembered,
-- 8 split_at (a log offset) or '', 9 the words of the split boundary, 10 1 for a new log (E3, E4),
-- 11 1 if the owner's back end reads the periods of dispatch ids, 12 a random epoch id of 32 hex digits,
-- 13 the owner's retention in seconds or ''
-- Answers {epoch, start}.
-- include ../common/_checks.lua
-- include _need.lua
-- include _watermark.lua
-- include _lanes.lua
-- include _periods.lua

local mode, owner, kind = ARGV[1], ARGV[2], ARGV[3]
local registered = redis.call('HMGET', KEYS[1], 'epoch', 'waiting', 'start')
local blob, layout, stored = watermark(KEYS[4])
local ws, floors
if blob then
  ws, floors = lanes(blob)
  if not ws then blob, layout = nil, floors end
end
local absent = redis.call('EXISTS', KEYS[4]) == 0
if not blob and not absent and mode ~= 'fence' then return layout end

local current = math.max(tonumber(registered[1]) or 0, tonumber(stored or '') or 0, tonumber(ARGV[6]) or 0)
if ARGV[5] ~= '' and tonumber(ARGV[5]) ~= current then
  return redis.error_reply('MBXFENCED epoch ' .. ARGV[5] .. ' is not the current one, which is ' .. current)
end
local lowest, highest = EMPTY, EMPTY
if blob then lowest, highest = math.min(unpack(ws)), math.max(unpack(ws)) end
local isNewLog = ARGV[10] == '1'

-- Copies the ids that are valid at the watermark `w` into the sorted set `target`.
local function copy_ids(periods, w, target)
  for _, key in ipairs({ periods.previous, periods.current }) do
    local cursor, found = '0', nil
    repeat
      cursor, found = unpack(redis.call('HSCAN', key, cursor, 'COUNT', 1000))
      local words = {}
      for i = 1, #found, 2 do
        if is_known(periods, tonumber(found[i + 1]), w) then
          words[#words + 1], words[#words + 2] = found[i + 1], found[i]
        end
        if #words == 2000 or (#words > 0 and i + 1 == #found) then
          redis.call('ZADD', target, unpack(words))
          words = {}
        end
      end
    until cursor == '0'
  end
end

-- Whether a new log has begun since the periods were created. An earlier release leaves them behind in that case.
local function is_of_earlier_log(periods)
  local first = tonumber(redis.call('HGET', periods.key, 'epoch')) or current
  for epoch = first + 1, current do
    if string.find(redis.call('HGET', KEYS[2], epoch) or '', '^E[34] ') then return true end
  end
  return false
end

-- Moves the ids of the periods into a sorted set where needed: their offsets mean nothing in a new log, and the other
-- back ends read only the sorted set. The periods are deleted last, so an interrupted move loses no id.
local function settle_periods()
  local periods = periods_of(KEYS[5])
  if not periods then return end
  if is_of_earlier_log(periods) then
    copy_ids(periods, math.huge, KEYS[6])
    redis.call('EXPIRE', KEYS[6], ARGV[7])
  elseif isNewLog or absent or (mode == 'take' and ARGV[11] ~= '1') then
    copy_ids(periods, lowest, KEYS[5])
  else
    -- After watermarks were restored from a copy, the records above them are materialized again.
    if blob and periods.forgotten > lowest then
      redis.call('HSET', periods.key, 'forgotten', string.format('%d', lowest))
    end
    return
  end
  redis.call('DEL', periods.previous, periods.current, periods.key)
end

-- A raise gives the epoch the first half of its id, and the owner completes it.
local function identify(epoch, half)
  local id = half .. string.sub(ARGV[12], #half + 1, mode == 'take' and 32 or 16)
  redis.call('HSET', KEYS[1], 'id:' .. epoch, id)
  if mode ~= 'take' then return end
  redis.call('HSET', KEYS[1], 'commands_epoch', ARGV[11] == '1' and epoch or '', 'retention_s', ARGV[13])
end

local isWaiting = registered[2] == '1' and tonumber(registered[1]) == current
if isWaiting and mode ~= 'raise' then
  if mode == 'take' then
    local half = redis.call('HMGET', KEYS[1], 'id:' .. registered[1])[1] or ''
    settle_periods()
    identify(registered[1], half)
    redis.call('HSET', KEYS[1], 'owner', owner, 'waiting', '0')
  end
  return { current, registered[3] }
end
if current >= 65535 then return redis.error_reply('MBXOVERFLOW the shard has used all its epochs') end

if ARGV[8] ~= '' and lowest < tonumber(ARGV[8]) - 1 then
  return redis.error_reply('MBXNOTDRAINED the lowest watermark is ' .. lowest .. ', the split at ' .. ARGV[8])
end
if ARGV[8] ~= '' and blob then
  for moved in string.gmatch(string.match(ARGV[9], '^%d+ (%S+)'), '%d+') do
    if ws[moved + 1] >= tonumber(ARGV[8]) then
      return redis.error_reply('MBXMALFORMED lane ' .. moved .. ' has passed the split at ' .. ARGV[8])
    end
  end
end

local raised = current + 1
need_type(KEYS[2], 'hash')
need_type(KEYS[5], 'zset')
need('ZREMRANGEBYSCORE', KEYS[5], '0', '0')
if ARGV[9] ~= '' then
  need_type(KEYS[3], 'list')
  need('RPUSH', KEYS[3], '')
end
if isNewLog then
  if not string.find(ARGV[7], '^%d+$') or #ARGV[7] > 15 then
    return redis.error_reply('MBXMALFORMED earlierDispatchesS must be a whole number of seconds')
  end
  need_type(KEYS[6], 'zset')
  need('ZUNIONSTORE', KEYS[6], '1', KEYS[5])
  need('EXPIRE', KEYS[6], '1')
  need('DEL', KEYS[5])
end
settle_periods()
local start = string.format('%04x%012x', raised, (isNewLog and EMPTY or lowest) + 1)
local ended = highest ~= EMPTY and string.format('%04x%012x', current, highest) or ''
local epoch = string.format('%d', raised)
redis.call('HSET', KEYS[1], 'epoch', epoch, 'start', start,
  'owner', mode == 'take' and owner or '', 'waiting', mode == 'take' and '0' or '1')
identify(epoch, '')
redis.call('HSET', KEYS[2], epoch, table.concat({ kind, ARGV[4], string.format('%d', current), ended, start }, ' '))
if ARGV[9] ~= '' then redis.call('RPUSH', KEYS[3], ARGV[9]) end
if absent or (blob and isNewLog) then
  redis.call('HSET', KEYS[4], 'wm_layout', 'packed-v2', 'wm_epoch', epoch, 'wm_blob', string.rep('\0', LANE_BYTES))
elseif blob then
  redis.call('HSET', KEYS[4], 'wm_epoch', epoch)
end
-- What stands above the lowest watermark may be half done: it will be materialized under the new epoch.
redis.call('ZREMRANGEBYSCORE', KEYS[5], string.format('(%d', lowest), '+inf')
if isNewLog and redis.call('EXISTS', KEYS[5]) == 1 then
  redis.call('ZUNIONSTORE', KEYS[6], 2, KEYS[6], KEYS[5])
  redis.call('EXPIRE', KEYS[6], ARGV[7])
  redis.call('DEL', KEYS[5])
end
return { raised, start }
