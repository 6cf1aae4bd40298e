import assert from "node:assert/strict";
import { pbkdf2 } from "node:crypto";
import { test } from "node:test";
import { promisify } from "node:util";
import { must } from "../base/assert.ts";
import { machineClock } from "./real-clock.ts";
import { threadMs } from "./thread-time.ts";

const skip = threadMs() === undefined && "the system does not report the time of a thread";
const processMs = (): number => must(machineClock.processorMs?.());

test("threadMs() counts the work of this thread only", { skip }, async () => {
  const before = { thread: must(threadMs()), process: processMs() };
  while (processMs() - before.process < 300)
    await promisify(pbkdf2)("a", "b", 50_000, 64, "sha512");
  const idle = must(threadMs());
  assert.ok(idle - before.thread < (processMs() - before.process) / 2);
  for (const start = processMs(); processMs() - start < 100;);
  assert.ok(must(threadMs()) > idle);
});
