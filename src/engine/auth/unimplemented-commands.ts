/**
 * Lists the Redis commands that CronosDB does not implement. ACL rules may name
 * them, so that rules written for Redis are accepted, but such rules have no effect. When a command
 * is implemented, it moves to `laterCommands` and stored rules start to apply to it. A test
 * compares this list with the command table.
 */

/** The unimplemented commands, in lower case. Subcommands are written as `command|subcommand`. */
export const unimplementedCommands: ReadonlySet<string> = new Set(
  `
  bgrewriteaof
  cluster|addslots cluster|addslotsrange cluster|bumpepoch
  cluster|count-failure-reports cluster|delslots cluster|delslotsrange cluster|failover
  cluster|flushslots cluster|forget cluster|meet cluster|myshardid cluster|replicas
  cluster|replicate cluster|saveconfig cluster|set-config-epoch cluster|setslot cluster|slaves
  cluster|slot-stats debug failover
  hexpire hexpireat hexpiretime hgetdel hgetex hpersist hpexpire hpexpireat
  hpexpiretime hpttl hsetex httl
  lolwut memory|malloc-stats
  migrate module module|help module|list module|load module|loadex module|unload
  pfdebug pfselftest psync replconf replicaof
  restore-asking script|debug shutdown slaveof sync waitaof
  `
    .trim()
    .split(/\s+/),
);

/** Commands and @categories that exist now but were missing from an earlier CronosDB version. */
const laterCommands: ReadonlySet<string> = new Set(
  `
  @hyperloglog pfadd pfcount pfmerge sort sort_ro swapdb
  dump restore
  @geo geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro
  geosearch geosearchstore
  acl|load acl|save command|getkeysandflags memory|stats
  @stream xack xadd xautoclaim xclaim xdel xgroup xgroup|create xgroup|createconsumer
  xgroup|delconsumer xgroup|destroy xgroup|help xgroup|setid xinfo xinfo|consumers xinfo|groups
  xinfo|help xinfo|stream xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim
  @list blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush
  lpushx lrange lrem lset ltrim rpop rpoplpush rpush rpushx
  @set @sortedset bzmpop bzpopmax bzpopmin sadd scard sdiff sdiffstore sinter sintercard
  sinterstore sismember smembers smismember smove spop srandmember srem sscan sunion sunionstore
  zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop zmscore
  zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem
  zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore
  zrevrank zscan zscore zunion zunionstore
  @scripting eval eval_ro evalsha evalsha_ro script script|exists script|flush script|help
  script|kill script|load
  fcall fcall_ro function function|delete function|dump function|flush function|help
  function|kill function|list function|load function|restore function|stats
  `
    .trim()
    .split(/\s+/),
);

/** Returns true if the rule names an unimplemented command, such as "-debug". */
export function isNoOpRule(rule: string): boolean {
  const target = rule.slice(1);
  // Keep only the part before "|", since a rule can also name a first argument: "+debug|object".
  const [command = ""] = target.split("|");
  return unimplementedCommands.has(target) || unimplementedCommands.has(command);
}

/**
 * Returns true if the ACL rule has no effect, or had none in an earlier CronosDB version. A user
 * restricted only by such rules was an administrator then, and must remain one after an upgrade.
 */
export function isNoOpRuleInAnyVersion(rule: string): boolean {
  return isNoOpRule(rule) || laterCommands.has(rule.slice(1));
}
