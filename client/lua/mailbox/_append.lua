-- Writes the group of one record for one user, or finds out that it need not or must not be written.
-- A group has: seq, with its epoch as `prefix` and its offset as a number and as a `score`; for a stream, seq and
-- seq - 1 in decimal as `id` and `previous_id`; day; retention and how far the clock is `ahead`, in seconds; and its
-- events at ARGV[first..last], each a member of the bucket, or the ID of an entry and its value.
-- Answers 'appended', 'replayed' (the same again), 'replaced', 'expired' or 'trimmed'; or nil and the error.

local ARGV = ARGV

-- Redis prints a number that is passed to a command as a double, which takes longer than most commands.
local decimals = {}
local function decimal(number)
  local text = decimals[number]
  if not text then
    text = string.format('%d', number)
    decimals[number] = text
  end
  return text
end

-- The group at ARGV[at..]: seq, seq in decimal, seq - 1 in decimal, day, retention, ahead, layout, then its events.
local function group_at(at)
  local seq = ARGV[at]
  local offset = tonumber(string.sub(seq, 5), 16)
  return { seq = seq, prefix = string.sub(seq, 1, 4), offset = offset, score = string.format('%d', offset),
    id = ARGV[at + 1], previous_id = ARGV[at + 2], day = ARGV[at + 3], retention = tonumber(ARGV[at + 4]),
    ahead = tonumber(ARGV[at + 5]), is_stream = ARGV[at + 6] == 'stream', first = at + 7, last = #ARGV }
end

local function fill(events_key, group)
  local first, last = group.first, group.last
  if group.is_stream then
    for i = first, last, 2 do redis.call('XADD', events_key, ARGV[i], 'e', ARGV[i + 1]) end
    return
  end
  if first == last then
    redis.call('ZADD', events_key, group.score, ARGV[first])
    return
  end
  local words = {}
  for i = first, last do
    words[#words + 1] = group.score
    words[#words + 1] = ARGV[i]
  end
  redis.call('ZADD', events_key, unpack(words))
end

-- Whether the stored group is to the byte the one that is here.
local function is_same(stored, group)
  local before = group.first - 1
  if group.is_stream then
    if #stored * 2 ~= group.last - before then return false end
    for i = 1, #stored do
      if stored[i][1] ~= ARGV[before + 2 * i - 1] or stored[i][2][2] ~= ARGV[before + 2 * i] then return false end
    end
    return true
  end
  if #stored ~= group.last - before then return false end
  for i = 1, #stored do
    if stored[i] ~= ARGV[before + i] then return false end
  end
  return true
end

-- A stream takes no entry below its last: what follows the group is lifted off and put back.
local function replace_in_stream(events_key, group)
  local tail = redis.call('XRANGE', events_key, group.id .. '-0', '+')
  local below = group.previous_id .. '-18446744073709551615'
  for i = 1, #tail do redis.call('XDEL', events_key, tail[i][1]) end
  -- Newer servers refuse a last ID below the current max-deleted-entry-id, so that is lowered in a call of its own.
  redis.call('XSETID', events_key, '18446744073709551615-0', 'MAXDELETEDID', below)
  redis.call('XSETID', events_key, below)
  fill(events_key, group)
  for i = 1, #tail do
    if string.match(tail[i][1], '^%d+') ~= group.id then
      redis.call('XADD', events_key, tail[i][1], unpack(tail[i][2]))
    end
  end
end

local function rewrite(events_key, group)
  local stored = group.is_stream and redis.call('XRANGE', events_key, group.id, group.id)
    or redis.call('ZRANGEBYSCORE', events_key, group.score, group.score)
  if is_same(stored, group) then return 'replayed' end
  if group.is_stream then
    need('XSETID', events_key, '0')
    need('XADD', events_key, '*', 'e', '')
    replace_in_stream(events_key, group)
  else
    redis.call('ZREMRANGEBYSCORE', events_key, group.score, group.score)
    fill(events_key, group)
  end
  return 'replaced'
end

-- What the checks need to know. `plan` only when days have expired, else the few fields of the hash.
local function state_of(meta_key, days_key, index_key, prefix, day, now)
  local stored = redis.call('HMGET', meta_key, 'retention_format_version', 'active_day_count', 'min_day', 'max_day',
    'expired_gap_boundary', 'trim_watermark', 'highest_seq', 'bucket_max_seq:' .. day, 'bucket_expires_at:' .. day)
  if not stored[1] then
    if redis.call('EXISTS', meta_key, days_key, index_key) > 0 then
      if redis.call('EXISTS', meta_key) == 0 then return nil, broken('days or index without mbmeta') end
      return nil, redis.error_reply('MBXFORMAT retention_format_version is not 4')
    end
    return { count = 0, gap = -1, trim = -1, highest = -1 }
  end
  if stored[1] ~= '4' then return nil, redis.error_reply('MBXFORMAT retention_format_version is not 4') end
  local expiry = whole(stored[9])
  if #redis.call('ZRANGEBYSCORE', days_key, '-inf', decimal(now), 'LIMIT', '0', '1') > 0 then
    local plan, fault = plan_of(meta_key, days_key, index_key, prefix, now)
    if not plan then return nil, fault end
    local state = { count = #plan.days, low = plan.low, high = plan.high, gap = plan.gap, trim = plan.trim,
      highest = plan.highest, plan = plan, expiry = expiry }
    if expiry and expiry > now then state.max = offset_in(stored[8], prefix) end
    return state
  end
  local state = { count = whole(stored[2]), low = whole(stored[3]), high = whole(stored[4]), gap = -1, trim = -1,
    highest = -1, expiry = expiry, max = nil }
  if stored[5] then state.gap = offset_in(stored[5], prefix) end
  if stored[6] then state.trim = offset_in(stored[6], prefix) end
  if stored[7] then state.highest = offset_in(stored[7], prefix) end
  if stored[8] then state.max = stored[8] == stored[7] and state.highest or offset_in(stored[8], prefix) end
  if not (state.count and state.gap and state.trim and state.highest) then return nil, broken('mbmeta is damaged') end
  if state.count > 0 and not stored[7] then return nil, broken('highest_seq is gone') end
  if (state.count > 0) ~= (state.low ~= nil and state.high ~= nil) then
    return nil, broken('min_day or max_day is damaged')
  end
  if (state.max ~= nil) ~= (expiry ~= nil) or (stored[8] and not state.max) or (stored[9] and not expiry) then
    return nil, broken('the proof of day ' .. day .. ' is damaged')
  end
  if state.max and state.max > state.highest then return nil, broken('day ' .. day .. ' lies above highest_seq') end
  return state
end

-- `time` is the server's clock in seconds, if the caller has read it.
local function append(meta_key, days_key, index_key, events_key, group, time)
  local seq, prefix, offset, day, ahead = group.seq, group.prefix, group.offset, group.day, group.ahead
  local day_number = whole(day)
  local now = (time or tonumber(redis.call('TIME')[1])) + ahead
  if day_number > math.floor(now / DAY_S) + 30 then
    return nil, redis.error_reply('MBXFUTURE day ' .. day .. ' lies more than 30 days ahead')
  end
  local state, fault = state_of(meta_key, days_key, index_key, prefix, day, now)
  if not state then return nil, fault end
  local stream_key = group.is_stream and events_key or nil
  local isActive = state.expiry and state.expiry > now
  local expiry = state.expiry or day_number * DAY_S + group.retention
  local score = redis.call('ZSCORE', index_key, seq)
  score = score and tonumber(score)
  local isKnown = score and score > now

  if expiry <= now then
    if isKnown then return nil, redis.error_reply('MBXCONFLICT ' .. seq .. ' lives in another day than ' .. day) end
    if offset <= state.trim then return 'trimmed' end
    need('ZADD', index_key, '0', '')
    if state.plan then commit(state.plan, meta_key, days_key, index_key, stream_key, prefix) end
    redis.call('HSET', meta_key, 'retention_format_version', '4', 'active_day_count', state.count,
      'expired_gap_boundary', seq_text(prefix, math.max(state.gap, offset)),
      'highest_seq', seq_text(prefix, math.max(state.highest, offset)))
    return 'expired'
  end

  local ttl = redis.call('EXPIRETIME', index_key)
  if ttl == -2 and state.count > 0 then return nil, broken('mbseqbucket is gone while a day is active') end
  need_each('ZADD', index_key, '0', '')
  need_each('HSET', meta_key, '', '')
  need_each('EXPIREAT', events_key, '0')
  if isKnown or ttl < 0 or state.plan then need('ZRANGE', index_key, '0', '0') end
  if isKnown then
    if not isActive or score ~= expiry then
      return nil, redis.error_reply('MBXCONFLICT ' .. seq .. ' lives in another day than ' .. day)
    end
    if offset > state.max then return nil, broken(seq .. ' lies above bucket_max_seq of its day') end
    if stream_key and redis.call('EXISTS', stream_key) == 0 then return nil, broken('the stream is gone') end
    if state.plan then commit(state.plan, meta_key, days_key, index_key, stream_key, prefix) end
    local outcome = rewrite(events_key, group)
    local newest = tonumber(redis.call('ZRANGE', index_key, -1, -1, 'WITHSCORES')[2])
    redis.call('EXPIREAT', index_key, string.format('%d', newest - ahead))
    redis.call('EXPIREAT', events_key, string.format('%d', (stream_key and newest or expiry) - ahead))
    return outcome
  end

  if offset <= state.trim then return 'trimmed' end
  if offset <= state.highest then
    return nil, broken(seq .. ' is not above ' .. seq_text(prefix, state.highest) .. ' and has no identity member')
  end
  local low, high = state.low, state.high
  if not isActive then
    low, high = math.min(low or day_number, day_number), math.max(high or day_number, day_number)
    if high - low > SPAN_DAYS then
      return nil, redis.error_reply('MBXSPAN the active days would be ' .. low .. ' to ' .. high)
    end
    -- Two days with one expiry could not be told apart in the index; a changed retention can bring them together.
    while #redis.call('ZRANGEBYSCORE', days_key, expiry, expiry) > 0 do expiry = expiry + 1 end
  end

  if state.plan then commit(state.plan, meta_key, days_key, index_key, stream_key, prefix) end
  fill(events_key, group)
  redis.call('ZADD', index_key, decimal(expiry), seq)
  if isActive then
    redis.call('HSET', meta_key, 'bucket_max_seq:' .. day, seq, 'highest_seq', seq)
  else
    local expires_at = decimal(expiry)
    redis.call('ZADD', days_key, expires_at, day)
    redis.call('HSET', meta_key, 'retention_format_version', '4', 'active_day_count', state.count + 1,
      'min_day', string.format('%d', low), 'max_day', string.format('%d', high), 'highest_seq', seq,
      'bucket_max_seq:' .. day, seq, 'bucket_expires_at:' .. day, expires_at)
  end
  local stored_ttl = ttl
  -- Folding the last active day deletes the index, and its expiry with it.
  if ttl < 0 or (state.plan and state.count == 0) then
    local newest = tonumber(redis.call('ZRANGE', index_key, -1, -1, 'WITHSCORES')[2])
    ttl = newest - ahead
    redis.call('EXPIREAT', index_key, decimal(ttl))
  elseif ttl < expiry - ahead then
    ttl = expiry - ahead
    redis.call('EXPIREAT', index_key, decimal(ttl), 'GT')
  end
  local until_s = decimal(stream_key and ttl or expiry - ahead)
  if isActive and ttl == stored_ttl then
    -- The key has this expiry already, unless it was emptied and has just been created again.
    redis.call('EXPIREAT', events_key, until_s, 'NX')
  else
    redis.call('EXPIREAT', events_key, until_s)
  end
  return 'appended'
end
