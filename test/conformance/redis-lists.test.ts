import { test } from "node:test";
import { seeds } from "../support/torture.ts";
import { expectSameReplies } from "./same-replies.ts";

const words = {
  key: "a|a|a|a|b|b|c|text",
  value: "x|y|z|xx|1|\xff",
  n: "0|1|1|2|3|7|20|-1|-1|-2|-5|-100|4294967296|9223372036854775807",
  end: "LEFT|right",
  timeout: "0|1|0.01|1e1|-1|.5|nan",
};

const commands = [
  "LPUSH|RPUSH key value value value [value,value,value,value,value,value]",
  "LPUSH|RPUSH|LPUSHX|RPUSHX key value [value]",
  "LPOP|RPOP key [n]",
  "LLEN|TYPE key",
  "LINDEX key n",
  "LRANGE key 0 -1",
  "LRANGE|LTRIM key n n",
  "LSET|LREM key n value",
  "LINSERT key BEFORE|after value value",
  "LPOS key value [RANK,n] [COUNT,n] [MAXLEN,n]",
  "LMOVE key key end end",
  "RPOPLPUSH|RENAME|COPY key key",
  "LMPOP 2 key key end [COUNT,n]",
  "BLMPOP timeout 1|2 key key end [COUNT,n]",
  "BLPOP|BRPOP|BRPOPLPUSH key key timeout",
  "BLMOVE key key end end timeout",
];

for (const seed of seeds(1, 1)) {
  test(`replies to list commands match redis-server, seed ${seed}`, (t) => {
    return expectSameReplies(t, { seed, setup: ["SET text 1"], words, commands });
  });
}
