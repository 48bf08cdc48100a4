-- Forgets the events of a user in one epoch, so that the dispatch log can be replayed; the boundaries stay if they can
-- be read.
-- Scans return nothing until finish_rebuild.lua has run.
-- KEYS 1 wm, 2 mbmeta, 3 mbdays, 4 mbseqbucket, 5 what precedes the day in a bucket's name, 6 the stream, only in that
-- layout
-- ARGV 1 epoch of the owner, 2 the epoch as four hex digits, 3 seconds the clock is ahead, 4 what follows the day in a
-- bucket's name, 5 id of this rebuild, 6 the greatest offset that cannot be replayed, or -1, 7 the retention format: 4,
-- or 5, which replaces either layout of format 4
-- Returns the offset of the previous highest_seq, -1 if unknown.
-- include ../common/_checks.lua
-- include _need.lua
-- include _watermark.lua
-- include _retention.lua
-- include _removal.lua

local blob, fault = watermark(KEYS[1], ARGV[1])
if not blob then return fault end
local prefix = ARGV[2]
need('HMGET', KEYS[2], '')
local kept = redis.pcall('HMGET', KEYS[2], 'expired_gap_boundary', 'trim_watermark', 'highest_seq',
  'retention_format_version')
local function kept_offset(i) return kept[i] and offset_in(kept[i], prefix) or -1 end
local gap, trim, highest = math.max(kept_offset(1), tonumber(ARGV[6])), kept_offset(2), kept_offset(3)
local keys = { KEYS[2], KEYS[3], KEYS[4], KEYS[6] }
local format = ARGV[7]
-- Refuse a mailbox that another back end still uses: it has a later format, or has format 4 in the current epoch.
local stored = whole(kept[4]) or 0
if stored > tonumber(format) or (stored == 4 and format == '5' and tonumber(prefix, 16) == tonumber(ARGV[1])) then
  return redis.error_reply('MBXFORMAT another back end keeps this mailbox, in retention format ' .. kept[4])
end
if not KEYS[6] or format == '5' then add_buckets(keys, KEYS[5], ARGV[4], ARGV[3]) end
need('HSET', KEYS[2], '', '')

redis.call('DEL', unpack(keys))
redis.call('HSET', KEYS[2], 'retention_format_version', format,
  'rebuild_id', ARGV[5], 'rebuild_until', string.format('%d', 2 ^ 48))
if format == '4' then redis.call('HSET', KEYS[2], 'active_day_count', 0) end
-- highest_seq is not raised to the gap: what the log replays in active days may lie below what has expired.
if gap >= 0 then redis.call('HSET', KEYS[2], 'expired_gap_boundary', seq_text(prefix, gap)) end
if trim >= 0 then
  redis.call('HSET', KEYS[2], 'trim_watermark', seq_text(prefix, trim), 'highest_seq', seq_text(prefix, trim))
end
return highest
