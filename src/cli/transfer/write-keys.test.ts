import assert from "node:assert/strict";
import { test } from "node:test";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { RespError } from "../resp-reply-parser.ts";
import type { PipelinedRespClient } from "./pipelined-resp-client.ts";
import { writeRedisKeys } from "./write-keys.ts";

const string = (value: Buffer) => [{ kind: "string", value } as const];
const field = (name: Buffer, value = name) => ({ kind: "hash", name, value }) as const;

test("writeRedisKeys() replaces hashes once, skips expired keys and reports rejections", async () => {
  const done: string[] = [];
  const link: Pick<PipelinedRespClient, "run"> = {
    run: async (commands) => {
      done.push(...commands.map((command) => command.join(" ")));
      return commands.map(([, key]) => (String(key) === "no" ? new RespError("NOPERM") : "OK"));
    },
  };
  const h = Buffer.from("h");
  const no = Buffer.from("no");
  const one = Buffer.from("1");
  async function* keys() {
    yield { key: h, parts: [field(one)], expiresAt: undefined };
    yield { key: h, parts: [field(h)], expiresAt: 4e12, isMore: true };
    yield { onStored: () => void done.push("stored") };
    yield { key: one, parts: string(one), expiresAt: 1 };
    yield { key: no, parts: string(one), expiresAt: undefined };
    yield { key: one, kind: "an array" };
  }
  const summary = await runAndSummarize((tally) => writeRedisKeys(keys(), { to: link }, tally));
  const sent = ["DEL h", "HSET h 1 1", "HSET h h h", "PEXPIREAT h 4000000000000", "SET no 1"];
  assert.deepEqual(done, [...sent, "stored"]);
  assert.match(summary, /^Not copied, because it has expired: 1 key\n/);
  assert.match(summary, /an array: 1 key\n1 item written, 2 refused\nKey 1: .*\nKey no: NOPERM\n$/);
});

test("writeRedisKeys() splits large hashes, and refuses the same keys in a dry run", async () => {
  const done: string[] = [];
  const link: Pick<PipelinedRespClient, "run"> = {
    run: async (commands) => {
      done.push(...commands.map((command) => command.slice(0, 3).join(" ")));
      return commands.map(() => "OK");
    },
  };
  const megabytes = (count: number) => Buffer.allocUnsafe(count * 2 ** 20);
  const hash = (...sizes: number[]) => sizes.map((n) => field(Buffer.from(`f${n}`), megabytes(n)));
  async function* keys() {
    yield { key: Buffer.from("long"), parts: string(megabytes(2)), expiresAt: undefined };
    yield { key: Buffer.from("bad"), parts: hash(1, 6, 2), expiresAt: undefined };
    yield { key: Buffer.from("wide"), parts: hash(1, 2, 3), expiresAt: undefined };
  }
  const limits = { stringBytes: 2 ** 20, writeBytes: 5 * 2 ** 20 };
  for (const to of [undefined, link]) {
    assert.match(
      await runAndSummarize((tally) => writeRedisKeys(keys(), { to, limits }, tally)),
      /^1 item written, 2 refused\nKey long: its value has 2097152 .*\nKey bad: with its field f6/,
    );
  }
  const bad = ["DEL bad", "HSET bad f1", "DEL bad"];
  assert.deepEqual(done, [...bad, "DEL wide", "HSET wide f1", "HSET wide f3"]);
});

test("writeRedisKeys() sends at most 1,000 fields in one command", async () => {
  const lengths: number[] = [];
  const link: Pick<PipelinedRespClient, "run"> = {
    run: async (commands) => {
      lengths.push(...commands.map((command) => command.length - 2));
      return commands.map(() => "OK");
    },
  };
  async function* keys() {
    const parts = Array.from({ length: 2_500 }, (_, at) => field(Buffer.from(String(at))));
    yield { key: Buffer.from("h"), parts, expiresAt: undefined };
  }
  await runAndSummarize((tally) => writeRedisKeys(keys(), { to: link }, tally));
  assert.deepEqual(lengths, [0, 2_000, 2_000, 1_000]);
});
