import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { CronosError, errorCodes } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { KeyCommandError, KeyCommandLimitError } from "../../models/keys/key-error.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { errorReplyText, ReplyError, TransactionAbortError } from "./reply-error.ts";
import { isFatalToTransaction, toSerializableError } from "./transaction-failure.ts";

type Words = readonly string[];

test("isFatalToTransaction() classifies by type and code, also in another process", () => {
  const codes = Object.keys(errorCodes) as ErrorCode[];
  assert.equal(
    codes.filter((code) => !isFatalToTransaction(new CronosError(code, "x"))).join(" "),
    "INVALID_ARGUMENT NOT_FOUND ALREADY_EXISTS OUT_OF_RANGE UNAUTHENTICATED PERMISSION_DENIED",
  );
  const cases: readonly (readonly [Error, boolean])[] = [
    [new ReplyError("ERR x"), false],
    [new KeyCommandError("ERR x"), false],
    [mqlError("BadValue", "x"), false],
    [new TransactionAbortError("ERR x"), true],
    [new KeyCommandLimitError("ERR x"), true],
    [mqlError("BSONObjectTooLarge", "x"), true],
    [new TypeError("x"), true],
  ];
  for (const [error, expected] of cases) {
    assert.equal(isFatalToTransaction(error), expected);
    assert.equal(isFatalToTransaction(toSerializableError(error)), expected);
    assert.equal(errorReplyText(toSerializableError(error)), errorReplyText(error));
  }
});

/** A script that ignores the errors of its commands. Its only declared key is the first one. */
function script(commands: readonly Words[], call: string): Words {
  let count = 0;
  const lines = commands.map((words) => `${call}${words.map(() => `ARGV[${++count}]`)})`);
  return ["EVAL", `${lines.join(" ")} return 1`, "1", commands[0]?.[1] ?? "", ...commands.flat()];
}

const multi = (commands: readonly Words[]): Words[] => [["MULTI"], ...commands, ["EXEC"]];
const begin = (commands: readonly Words[]): Words[] => [["BEGIN"], ...commands, ["COMMIT"]];
const scripts = (commands: readonly Words[]): Words[] => {
  return commands.map((each) => script([each], "redis.pcall("));
};

const forms: Readonly<Record<string, (commands: readonly Words[]) => Words[]>> = {
  MULTI: multi,
  "MULTI in BEGIN": (commands) => begin([...commands.slice(0, 1), ...multi(commands.slice(1))]),
  "redis.pcall": (commands) => [script(commands, "redis.pcall(")],
  pcall: (commands) => [script(commands, "pcall(redis.call,")],
  "scripts in MULTI": (commands) => multi(scripts(commands)),
  "scripts in BEGIN": (commands) => begin(scripts(commands)),
};

const hugeRange = '[{"$project":{"n":{"$range":[0,2000000000]}}}]';

/** Each command has the error that fails its transaction, or none if only the command fails. */
function failures(key: string, set: string): readonly (readonly [Words, RegExp?])[] {
  return [
    [["SETRANGE", key, "20000000", "x"], /^-ERR string exceeds/],
    [["SRANDMEMBER", set, "-2000000"], /^-ERR value is out of range/],
    [["MAP.SET", "k".repeat(70_000), "v"], /^-KEY_TOO_LARGE/],
    [["EVENT.PUBLISH", "jobs", "i".repeat(200), "IN", "0", "x"], /^-ERR Event id must/],
    [["BUCKET.AGGREGATE", "things", hugeRange], /^-ERR .*memory/],
    [["SETRANGE", key, "600000000", "x"]],
    [["INCR", set]],
    [["BUCKET.INSERT", "things", "DOCS", '{"_id":1}']],
    [["EVENT.PUBLISH", "jobs", "id", "IN", "never", "x"]],
  ];
}

async function start(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 3, settings: { commandItemsMax: 50 } });
  const other = all.connect(0);
  await other.pipeline("BUCKET.CREATE things", 'BUCKET.INSERT things DOCS {"_id":1}');
  for (const key of all.keys("set")) await other.call(`SADD ${key} a`);
  return { all, other };
}

/** The shards of the client, of the command that fails, and of the two other writes. */
const layouts = [
  [0, 0, 0, 0],
  [1, 0, 0, 0],
  [0, 0, 1, 2],
  [1, 2, 0, 1],
] as const;

for (const [name, wrap] of Object.entries(forms)) {
  test(`${name}: a limit undoes everything, and an error in a command does not`, async (t) => {
    const { all, other } = await start(t);
    for (const [gateway, failing, first, last] of layouts) {
      const client = all.connect(gateway);
      const a = all.keyOn(first, "a");
      const b = all.keyOn(last, "b");
      for (const [words, error] of failures(all.keyOn(failing), all.keyOn(failing, "set"))) {
        const sent = wrap([["SET", a, "1"], words, ["SET", b, "1"]]);
        const reply = String((await client.pipeline(...sent)).at(-1));
        const about = `${words[0]} on ${failing} through ${gateway}: ${reply}`;
        assert.equal(await other.call(`DEL ${a} ${b}`), error ? "0" : "2", about);
        assert.match(reply, error ?? /^[^-]/, about);
      }
    }
  });
}

test("large events and documents, and too many items, fail their transaction", async (t) => {
  const { all, other } = await start(t);
  const large = "x".repeat(17 * 1024 * 1024);
  const key = all.keyOn(1);
  const client = all.connect(2);
  const commands = [
    ["EVENT.PUBLISH", "jobs", "id", "IN", "0", large.slice(0, 5 * 1024 * 1024)],
    ["BUCKET.INSERT", "things", "DOCS", '{"_id":2}', `{"text":"${large}"}`],
    ["DEL", ..."k".repeat(51)],
  ];
  for (const words of commands) {
    const replies = await client.pipeline(...multi([["SET", key, "1"], words]));
    assert.match(String(replies.at(-1)), /^-(?:ERR .*(?:at most|too large)|EXECABORT)/);
    assert.equal(await other.call(`GET ${key}`), undefined);
  }
});

test("BEGIN: a command that exceeds a size limit fails alone", async (t) => {
  const { all, other } = await start(t);
  for (const [gateway, failing, first] of layouts) {
    const client = all.connect(gateway);
    const key = all.keyOn(first, "a");
    for (const [words, error] of failures(all.keyOn(failing), all.keyOn(failing, "set"))) {
      const [, , refusal, commit] = await client.pipeline(...begin([["SET", key, "1"], words]));
      assert.match(String(refusal), error ?? /^-/);
      assert.deepEqual([commit, await other.call(`DEL ${key}`)], ["OK", "1"]);
    }
  }
});

test("a failed EXEC waits for its commands on other shards before it rolls back", async (t) => {
  const { all, other } = await start(t);
  const [a, b] = all.keys();
  await other.call(`SETRANGE ${b} 3000000 x`);
  // The large reply fills the window of shard 1, so the DEL waits there.
  const queue = [`GET ${b}`, `DEL ${b}`, `SETRANGE ${a} 20000000 x`];
  const replies = await all.connect(0).pipeline("MULTI", ...queue, "EXEC");
  assert.match(String(replies.at(-1)).slice(0, 30), /^-ERR string exceeds/);
  await all.time.advance(100);
  assert.equal(await other.call(`EXISTS ${b}`), "1");
});

test("a transaction that needs a stopped shard stores nothing", async (t) => {
  const { all, other } = await start(t);
  const [a, , c] = all.keys();
  all.kill(2);
  const requests = [begin, ...Object.values(forms)].map((wrap) =>
    wrap([
      ["SET", a, "1"],
      ["SET", c, "1"],
    ]),
  );
  for (const sent of [...requests, [["MSET", a, "1", c, "1"]]]) {
    const replies = await all.until(all.connect(1).pipeline(...sent), 500);
    assert.match(String(replies.at(-1)), /^-/);
    assert.equal(await other.call(`GET ${a}`), undefined);
  }
});

test("the commands after a failed BEGIN do not run outside of the transaction", async (t) => {
  const all = await SimulatedShards.start(t, { count: 1 });
  const client = all.connect(0);
  const open = Array.from({ length: 1024 }, () => all.engine(0).shardParts.shard.begin());
  for (const end of ["COMMIT", "ROLLBACK"]) {
    const replies = await client.pipeline("BEGIN", "SET k 1", end, "EXISTS k");
    const codes = replies.map((reply) => String(reply).split(" ")[0]);
    assert.deepEqual(codes, ["-BUSY", "-TRANSACTION", end === "COMMIT" ? codes[1] : "OK", "0"]);
  }
  await client.call("BEGIN");
  for (const transaction of open) transaction.rollback();
  assert.deepEqual(await client.pipeline("BEGIN", "SET k 1", "COMMIT"), ["OK", "OK", "OK"]);
});

test("a process that refuses commands for a while keeps no part of a MULTI", async (t) => {
  const all = await SimulatedShards.start(t, { count: 1 });
  const client = all.connect(0);
  const refusal = new CronosError("UNAVAILABLE", "Not ready");
  const behind = t.mock.getter(all.shards(0), "outdatedError", () => refusal);
  const replies = await client.pipeline("MULTI", "INCR k", "EXEC", "MULTI");
  assert.deepEqual(replies, ["OK", "QUEUED", "-TRYAGAIN Not ready", "OK"]);
  behind.mock.restore();
  assert.deepEqual(await client.pipeline("INCR k", "EXEC"), ["QUEUED", ["1"]]);
});
