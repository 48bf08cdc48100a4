-- Predicts the common failures of an effect's commands: unknown command, missing right, wrong type, no number.

-- Commands by the type that their first key must have.
local COMMANDS_OF = {
  string = ' APPEND DECR DECRBY GETDEL GETSET INCR INCRBY INCRBYFLOAT PFADD SETBIT SETRANGE ',
  hash = ' HDEL HINCRBY HINCRBYFLOAT HMSET HSET HSETNX ',
  list = ' LINSERT LMOVE LPOP LPUSH LPUSHX LREM LSET LTRIM RPOP RPOPLPUSH RPUSH RPUSHX ',
  set = ' SADD SMOVE SPOP SREM ',
  zset = ' GEOADD ZADD ZINCRBY ZPOPMAX ZPOPMIN ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE ',
  stream = ' XACK XADD XDEL XTRIM ',
}

local function notNumeric(name, command, isFirstUse)
  if not (string.find(name, '^H?INCR') or string.find(name, '^DECR')) then return nil end
  local read = string.sub(name, 1, 1) == 'H' and { 'HGET', command[2], command[3] } or { 'GET', command[2] }
  local stored = isFirstUse and redis.pcall(unpack(read))
  local step = string.find(name, 'BY') and command[#command]
  for _, text in ipairs({ type(stored) == 'string' and stored or '0', step or '0' }) do
    if not (string.find(text, '^-?%d+$') or (string.find(name, 'FLOAT') and tonumber(text))) then
      return redis.error_reply('ERR ' .. name .. ' needs a number as the stored value and as the increment')
    end
  end
end

-- An error reply if a command from index `from` on is sure to fail.
local function predictedFailure(commands, from)
  -- What an earlier command does to a key cannot be predicted, so only the first use of each is checked.
  local used = {}
  for i = from, #commands do
    local command = commands[i]
    local name, key = string.upper(command[1]), command[2]
    if not allowed(unpack(command)) then return redis.error_reply('NOPERM this user may not run ' .. name) end
    for expected, names in pairs(COMMANDS_OF) do
      if key and string.find(names, ' ' .. name .. ' ', 1, true) then
        local refusal = (not used[key] and wrongType(key, expected)) or notNumeric(name, command, not used[key])
        if refusal then return refusal end
      end
    end
    for j = 2, #command do used[command[j]] = true end
  end
end
