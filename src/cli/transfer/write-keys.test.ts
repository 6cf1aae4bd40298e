import assert from "node:assert/strict";
import { test } from "node:test";
import { summaryOf } from "../../../test/support/transfer-runs.ts";
import { RespError } from "./resp-link.ts";
import type { RespLink } from "./resp-link.ts";
import { writeKeys } from "./write-keys.ts";

test("writeKeys() replaces hashes once, leaves out what has expired, tells refusals", async () => {
  const done: string[] = [];
  const link: Pick<RespLink, "run"> = {
    run: async (commands) => {
      done.push(...commands.map((command) => command.join(" ")));
      return commands.map(([, key]) => (String(key) === "no" ? new RespError("NOPERM") : "OK"));
    },
  };
  const [h, no, one] = [Buffer.from("h"), Buffer.from("no"), Buffer.from("1")];
  async function* keys() {
    yield { key: h, value: [one, one], expiresAt: undefined };
    yield { key: h, value: [h, h], expiresAt: 4e12, isMore: true };
    yield { onStored: () => void done.push("stored") };
    yield { key: one, value: one, expiresAt: 1 };
    yield { key: no, value: one, expiresAt: undefined };
    yield { key: one, kind: "a set" };
  }
  const summary = await summaryOf((tally) => writeKeys(keys(), link as RespLink, tally));
  const sent = ["DEL h", "HSET h 1 1", "HSET h h h", "PEXPIREAT h 4000000000000", "SET no 1"];
  assert.deepEqual(done, [...sent, "stored"]);
  assert.match(summary, /a set: 1 keys\n1 item written, 2 refused\nKey 1: .*\nKey no: NOPERM\n$/);
});
