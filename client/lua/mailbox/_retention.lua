-- Retention and replay identity of one user in one epoch, format 4. Drawn in docs/format/mailbox.md.
local DAY_S, SPAN_DAYS = 86400, 30

local function broken(reason) return redis.error_reply('MBXCORRUPT ' .. reason) end

-- The offset of a sequence of this epoch; nil when it is not one. `prefix` is the epoch, four hex digits.
local function offset_in(seq, prefix)
  if #seq ~= 16 then return nil end
  local epoch, digits = string.match(seq, '^(....)([0-9a-f]+)$')
  return epoch == prefix and tonumber(digits, 16) or nil
end

local function seq_text(prefix, offset) return prefix .. string.format('%012x', offset) end

-- A count, a day or a time as it is stored; nil when it is not one. The users of a batch share most of them.
local wholes = {}
local function whole(text)
  if not text then return nil end
  local number = wholes[text]
  if not number then
    number = #text <= 15 and string.find(text, '^%d+$') and tonumber(text) or nil
    wholes[text] = number
  end
  return number
end
