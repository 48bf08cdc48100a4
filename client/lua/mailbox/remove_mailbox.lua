#!lua flags=allow-oom
-- Deletes the keys of a user in one epoch, in every layout, also if they are damaged.
-- KEYS 1 registry, 2 mbmeta, 3 mbdays, 4 mbseqbucket, 5 what precedes the day in a bucket's name, 6 the stream
-- ARGV 1 the epoch, 2 seconds the clock is ahead, 3 what follows the day in a bucket's name, 4 the mode, and for 'mark'
-- 5 the least trim watermark or -1, 6 the trim watermark if mbmeta cannot tell it, 7 the caller's retention format
-- 'idle' deletes only a mailbox of an earlier epoch that has no active day. 'all' deletes any. 'mark' does too, and
-- leaves a trim watermark above all that the mailbox has had.
-- Returns 1 if it left a trim watermark.
-- include ../common/_checks.lua
-- include _need.lua
-- include _retention.lua
-- include _removal.lua

local prefix, mode = string.format('%04x', ARGV[1]), ARGV[4]
need('HMGET', KEYS[2], '')
local meta = redis.pcall('HMGET', KEYS[2], 'retention_format_version', 'highest_seq', 'expired_gap_boundary',
  'rebuild_until', 'days')
local format, is_rebuilding = whole(meta[1]) or 0, meta[4]
if format > 5 then return redis.error_reply('MBXFORMAT the mailbox has retention format ' .. meta[1]) end
local shard = redis.call('HMGET', KEYS[1], 'epoch', 'waiting', 'commands_epoch')
if mode == 'idle' then
  local has_days = #(meta[5] or '') > 6 or redis.call('EXISTS', KEYS[3]) == 1
  if has_days or is_rebuilding or tonumber(ARGV[1]) >= (tonumber(shard[1]) or 0) then return 0 end
end
need('HSET', KEYS[2], '', '')

local keys = add_buckets({ KEYS[2], KEYS[3], KEYS[4], KEYS[6] }, KEYS[5], ARGV[3], ARGV[2])
local deleted = redis.call('DEL', unpack(keys))
if mode ~= 'mark' then return 0 end
local trim = tonumber(ARGV[5])
if deleted > 0 then
  local highest = not is_rebuilding and offset_in(meta[2] or '', prefix) or tonumber(ARGV[6])
  trim = math.max(trim, highest, offset_in(meta[3] or '', prefix) or -1)
end
if trim < 0 then return 0 end
-- The epoch's owner goes on writing here, and may have another back end than the caller.
if shard[1] == ARGV[1] and shard[2] == '0' and shard[3] then format = shard[3] == ARGV[1] and 5 or 4 end
if format < 4 then format = tonumber(ARGV[7]) end
redis.call('HSET', KEYS[2], 'retention_format_version', format,
  'trim_watermark', seq_text(prefix, trim), 'highest_seq', seq_text(prefix, trim))
if format == 4 then redis.call('HSET', KEYS[2], 'active_day_count', 0) end
return 1
