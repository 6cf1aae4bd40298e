import { test } from "node:test";
import { splitReplies } from "../support/resp-reader.ts";
import { seeds } from "../support/torture.ts";
import { expectSameReplies } from "./same-replies.ts";

const long = "x".repeat(1_800);
const names = ["a", "b", "c", "ab", "1", "10", "9", "\xff", long, `${long}a`, `${long}b`];

const words = {
  set: "s1|s2|s3|s1|s2|text",
  zset: "z1|z2|z3|z1|z2|z1|s1|text",
  member: names.join("|"),
  n: "0|1|1|2|3|20|-1|-1|-2|-5|9223372036854775807",
  score: "0|1|1|1|2|-1.5|0.1|1e17|1e-7|7366287360000001|inf|-inf|+3|0x1p4|1e999|nan|1.",
  bound: "0|1|(1|2|(2|-inf|+inf|(inf|(-inf|0.1|1e999|(|x",
  name: ["-", "+", "-", "+", "a", ...names.flatMap((name) => [`[${name}`, `(${name}`])].join("|"),
  weight: "1|2|0.5|4|x",
};

const setCommands = [
  "SADD set member member [member,member,member]",
  "SADD|SREM|SMISMEMBER set member [member]",
  "SISMEMBER set member",
  "SCARD|SMEMBERS|TYPE set",
  "SMOVE set set member",
  "SINTER|SUNION|SDIFF set set [set]",
  "SINTERSTORE|SUNIONSTORE|SDIFFSTORE s1|s2|s3 set [set]",
  "SINTERCARD 1|2|2|3 set set [LIMIT,n]",
  "SRANDMEMBER set [n]",
];

const sortedCommands = [
  "ZADD zset 1 member 1 member 2 member score member",
  "ZADD zset [NX|XX] [GT|LT] [CH] [INCR] score member [score,member]",
  "ZINCRBY zset score member",
  "ZREM|ZMSCORE zset member [member]",
  "ZSCORE|ZRANK|ZREVRANK zset member",
  "ZCARD|TYPE zset",
  "ZRANGE zset 0 -1 WITHSCORES",
  "ZRANGE|ZREVRANGE zset n n [REV] [WITHSCORES]",
  "ZRANGE zset bound bound BYSCORE [REV] [LIMIT,n,n] [WITHSCORES]",
  "ZRANGEBYSCORE|ZREVRANGEBYSCORE zset bound bound [WITHSCORES] [LIMIT,n,n]",
  "ZRANGESTORE z2|z3 zset n n [BYSCORE] [REV]",
  "ZCOUNT|ZREMRANGEBYSCORE zset bound bound",
  "ZREMRANGEBYRANK zset n n",
  "ZRANGEBYLEX|ZREVRANGEBYLEX lex|rising name name [LIMIT,n,n]",
  "ZLEXCOUNT|ZLEXCOUNT|ZREMRANGEBYLEX lex name name",
  "ZUNION|ZINTER|ZDIFF 2 zset zset [WEIGHTS,weight,weight] [AGGREGATE,min|MAX] [WITHSCORES]",
  "ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE z2|z3 2 zset zset [WEIGHTS,weight,weight]",
  "ZINTERCARD 2 zset zset [LIMIT,n]",
  "ZPOPMIN|ZPOPMAX zset [n]",
  "ZMPOP 2 zset zset MIN|max [COUNT,n]",
  "BZPOPMIN|BZPOPMAX zset zset 0.01",
  "BZMPOP 1 2 zset zset MIN|max [COUNT,n]",
  "ZRANDMEMBER zset [n,WITHSCORES]",
];

/** Sets are unordered, and only the size of a random pick can be compared. */
function normalize(reply: string, command: string): string {
  const [head = ""] = reply.split("\r\n", 1);
  if (/^.RANDMEMBER/.test(command)) return head.replace(/^\$\d+/, "a member");
  if (!/^S(?:MEMBERS|INTER|UNION|DIFF) /.test(command) || reply.startsWith("-")) return reply;
  return (
    head +
    splitReplies(reply.slice(head.length + 2))
      .toSorted()
      .join("")
  );
}

const lex = `ZADD lex ${names.map((name) => `0 ${name}`).join(" ")}`;
const setup = ["SET text 1", "SADD s1 a b 1", lex, "ZADD rising 1 10 2 a 2 ab 3 c"];

for (const seed of seeds(1, 1)) {
  for (const [type, commands] of Object.entries({ set: setCommands, zset: sortedCommands })) {
    test(`replies to ${type} commands match redis-server, seed ${seed}`, (t) => {
      return expectSameReplies(t, { seed, setup, words, commands, normalize });
    });
  }
}
