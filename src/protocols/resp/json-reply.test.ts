import assert from "node:assert/strict";
import { test } from "node:test";
import { respReplyToJson, respReplyToJsonText } from "./json-reply.ts";

const replyOf = (lines: string) => Buffer.from(`${lines} `.replaceAll(" ", "\r\n"), "latin1");

test("respReplyToJson() converts each type of reply", () => {
  for (const [lines, json] of [
    ["*7 _ $-1 #t ,1.5 ,inf -E *0", '[null,null,true,1.5,"inf",{"error":"E"},[]]'],
    ["~3 :9007199254740993 $1 \xff =5 txt:a", '["9007199254740993",{"base64":"/w=="},"a"]'],
    ['%3 :-1 %0 $1 " :2 +__proto__ _', '{"-1":{},"\\"":2,"__proto__":null}'],
    ["%2 +a :1 $1 \xff :2", '[["a",1],[{"base64":"/w=="},2]]'],
  ] as const)
    assert.equal(JSON.stringify(respReplyToJson(replyOf(lines))), json);
});

test("a large reply is converted in steps, also if it is nested", () => {
  const fields = Array.from({ length: 5000 }, (_, n) => [`f${n}`, n]);
  const reply = replyOf(`*1 %5000 ${fields.map(([name, n]) => `+${name} :${n}`).join(" ")}`);
  assert.ok([...respReplyToJsonText(reply)].length > 30);
  assert.deepEqual(respReplyToJson(reply), [Object.fromEntries(fields)]);
});
