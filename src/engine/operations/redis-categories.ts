/**
 * The ACL categories of Redis commands and subcommands, as in redis-server 7. A test in
 * test/conformance compares them with a real server.
 */

/** All Redis ACL categories, including those whose commands are not implemented. */
export const redisAclCategories: readonly string[] = (
  "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin " +
  "fast slow blocking dangerous connection transaction scripting"
).split(" ");

/** Maps each set of categories to the commands that have exactly that set. */
const commandsByCategories: Readonly<Record<string, string>> = {
  "admin connection dangerous slow": `
    client|list client|kill client|no-evict client|pause client|unpause client|unblock`,
  "admin dangerous fast": "role lastsave",
  "admin dangerous slow": `
    acl|users acl|list acl|getuser acl|setuser acl|deluser acl|log acl|dryrun cluster|reset
    config|get config|set config|resetstat config|rewrite slowlog|get slowlog|len slowlog|reset
    latency|latest latency|history latency|reset latency|graph latency|doctor latency|histogram
    monitor save bgsave acl|save acl|load`,
  "bitmap fast read": "getbit bitfield_ro",
  "bitmap read slow": "bitcount bitpos",
  "bitmap slow write": "setbit bitop bitfield",
  "blocking list slow write": "blpop brpop blmove brpoplpush blmpop",
  "connection fast": "ping echo hello auth quit reset select readonly readwrite asking",
  "connection slow": `
    client|id client|info client|getname client|setname client|reply client|getredir client|caching
    client|trackinginfo client|tracking client|help wait command command|count command|info
    command|docs command|list command|getkeys command|getkeysandflags command|help client|setinfo
    client|no-touch`,
  "dangerous fast keyspace write": "swapdb",
  "dangerous keyspace read slow": "keys",
  "dangerous keyspace slow write": "flushdb flushall restore",
  "dangerous list read set slow sortedset": "sort_ro",
  "dangerous list set slow sortedset write": "sort",
  "dangerous slow": "info",
  fast: "time",
  "fast hash read": "hget hmget hlen hstrlen hexists",
  "fast hash write": "hset hmset hsetnx hdel hincrby hincrbyfloat",
  "fast hyperloglog write": "pfadd",
  "fast keyspace read": "dbsize exists touch type ttl pttl expiretime pexpiretime",
  "fast keyspace write": "move unlink expire pexpire expireat pexpireat persist renamenx",
  "fast list read": "llen",
  "fast list write": "lpush rpush lpushx rpushx lpop rpop",
  "fast pubsub": "publish spublish",
  "fast read string": "get mget strlen",
  "fast string write": "setnx getex getdel getset append incr decr incrby decrby incrbyfloat",
  "fast transaction": "multi discard watch unwatch",
  "hash read slow": "hgetall hkeys hvals hrandfield hscan",
  "geo read slow": "geodist geohash geopos georadius_ro georadiusbymember_ro geosearch",
  "geo slow write": "geoadd georadius georadiusbymember geosearchstore",
  "hyperloglog read slow": "pfcount",
  "hyperloglog slow write": "pfmerge",
  "keyspace read slow": `
    object|encoding object|freq object|idletime object|refcount scan randomkey dump`,
  "keyspace slow": "object|help",
  "keyspace slow write": "del rename copy",
  "list read slow": "lindex lrange lpos",
  "list slow write": "lset linsert lrem ltrim lmove rpoplpush lmpop",
  "pubsub slow": `
    subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe pubsub|channels
    pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub`,
  "read slow": "memory|usage",
  "read slow string": "getrange substr lcs",
  slow: `
    client acl acl|whoami acl|cat acl|genpass acl|help cluster cluster|keyslot cluster|slots
    cluster|shards cluster|nodes cluster|myid cluster|links cluster|countkeysinslot
    cluster|getkeysinslot cluster|info cluster|help config config|help memory memory|doctor
    memory|purge memory|stats memory|help slowlog slowlog|help latency latency|help pubsub
    pubsub|help object function script xgroup xinfo`,
  "fast read set": "scard sismember smismember",
  "fast set write": "sadd srem smove spop",
  "read set slow": "smembers srandmember sscan sinter sunion sdiff sintercard",
  "set slow write": "sinterstore sunionstore sdiffstore",
  "fast read sortedset": "zcard zscore zmscore zrank zrevrank zcount zlexcount",
  "fast sortedset write": "zadd zincrby zrem zpopmin zpopmax",
  "read slow sortedset": `
    zrange zrevrange zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex zrandmember zscan
    zunion zinter zdiff zintercard`,
  "slow sortedset write": `
    zrangestore zunionstore zinterstore zdiffstore zremrangebyrank zremrangebyscore zremrangebylex
    zmpop`,
  "blocking fast sortedset write": "bzpopmin bzpopmax",
  "blocking slow sortedset write": "bzmpop",
  "slow string write": "set setex psetex mset msetnx setrange",
  "scripting slow": `
    eval evalsha eval_ro evalsha_ro script|load script|exists script|flush script|kill script|help
    fcall fcall_ro function|list function|stats function|dump function|kill function|help`,
  "scripting slow write": "function|load function|delete function|flush function|restore",
  "blocking read slow stream": "xread",
  "blocking slow stream write": "xreadgroup",
  "fast read stream": "xlen",
  "fast stream write": "xadd xdel xsetid xack xclaim xautoclaim",
  "read slow stream": "xrange xrevrange xpending xinfo|stream xinfo|groups xinfo|consumers",
  "slow stream": "xgroup|help xinfo|help",
  "slow stream write": `
    xtrim xgroup|create xgroup|setid xgroup|destroy xgroup|createconsumer xgroup|delconsumer`,
  "slow transaction": "exec",
};

/** Maps a lower-case `command` or `command|subcommand` to its categories, without the "@". */
export const redisAclCategoriesByCommand: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries(commandsByCategories).flatMap(([categories, text]) => {
    const list = categories.split(" ");
    return text
      .trim()
      .split(/\s+/)
      .map((name) => [name, list] as const);
  }),
);
