/** Generates random collection commands and scripts whose replies are deterministic. */
import type { RandomArguments } from "./random-redis-commands.ts";

const long = "k".repeat(1_000);
const choices: Readonly<Record<string, string>> = {
  list: `l0|l1|l2|l3|${long}l`,
  set: "s0|s1|s2|s3",
  zset: "z0|z1|z2|z3|s0",
  hash: `h0|h1|h2|${long}h`,
  stream: "x0|x1|x2",
  n: "0|1|2|3|30|-1|-2|-20",
  end: "LEFT|RIGHT",
};

const forms = `
  RPUSH|LPUSH list members; SADD set members; ZADD zset pairs; HSET hash pairs
  LMOVE list list end end; RPOPLPUSH list list; LMPOP 3 list list list end COUNT n
  LRANGE|LTRIM list n n; LINSERT list BEFORE member member; LRANGE list 0 -1; RENAME|COPY list list
  SMOVE set set member; SINTER|SUNION|SDIFF set set; SINTERSTORE|SUNIONSTORE|SDIFFSTORE set set set
  ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE zset 2 zset zset; ZMPOP 2 zset zset MIN|MAX COUNT n
  ZRANGESTORE zset zset n n REV; ZRANGE|ZREVRANGE|ZREMRANGEBYRANK zset n n; ZRANK zset member
  RENAME|COPY zset zset; RENAME|COPY hash hash; RENAME stream stream; HGETALL hash; HDEL hash n
  XGROUP CREATE stream g 0; XREADGROUP GROUP g c COUNT 2 STREAMS stream stream > >|0
  XREAD COUNT 1 STREAMS stream stream 0 1-1; EXPIRE list 1000000; PERSIST list; DEL list set
  XADD stream 1-* pairs; LREM list n member; DBSIZE`
  .trim()
  .split(/[;\n]\s*/);

/** A script that runs the commands in ARGV, each of which is preceded by its word count. */
const runAll = `
  local replies, at = {}, 1
  while at <= #ARGV do
    replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + ARGV[at] + 1
  end
  return replies`;

export function randomCollectionCommand(words: RandomArguments): readonly string[] {
  const member = (): string => `m${words.below(80)}`.padEnd(40, ".");
  return words
    .of(forms)
    .split(" ")
    .flatMap((part) => {
      if (part === "members") return words.times(1, 40, () => [member()]);
      if (part === "pairs") return words.times(1, 30, () => [String(words.below(40)), member()]);
      return part === "member" ? member() : words.of((choices[part] ?? part).split("|"));
    });
}

/** Returns an EVAL of random commands. The declared keys may differ from the keys it uses. */
export function randomScript(
  words: RandomArguments,
  draw: () => readonly string[],
): readonly string[] {
  const keys = words.times(0, 2, () => [`l${words.below(4)}`]);
  const commands = words.times(1, 8, () => {
    const command = draw();
    return [String(command.length), ...command];
  });
  return ["EVAL", runAll, String(keys.length), ...keys, ...commands];
}
