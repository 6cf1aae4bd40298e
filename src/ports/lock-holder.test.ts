import assert from "node:assert/strict";
import { hostname } from "node:os";
import { test } from "node:test";
import { lockTextForThisProcess, parseLockHolder, throwIfHolderAlive } from "./lock-holder.ts";

test("parseLockHolder() accepts the lock files of all versions, and nothing else", async () => {
  const first = { pid: 4711, started: "boot 1" };
  const socket = "LOCK.0123abcd";
  const cases: [string, unknown][] = [
    [JSON.stringify(first), first],
    [JSON.stringify({ ...first, host: "a", socket }), { ...first, host: "a", socket }],
    [JSON.stringify({ ...first, socket: "../LOCK.0123abcd" }), first],
    [JSON.stringify({ ...first, socket: 1, host: 2 }), first],
    [JSON.stringify({ pid: 4711 }), undefined],
    [JSON.stringify({ pid: "4711", started: "" }), undefined],
    [JSON.stringify({ pid: 0, started: "" }), undefined],
    ["null", undefined],
    ["7", undefined],
    ['{"pid":47', undefined],
    ["", undefined],
  ];
  for (const [text, expected] of cases) assert.deepEqual(parseLockHolder(text), expected, text);
  const own = parseLockHolder(await lockTextForThisProcess(socket));
  const expected = { pid: process.pid, started: "", host: hostname(), socket };
  assert.deepEqual({ ...own, started: "" }, expected);
});

test("throwIfHolderAlive() names directory and holder, and says what to do", async () => {
  const text = await lockTextForThisProcess(undefined);
  await assert.rejects(throwIfHolderAlive("data", text), {
    code: "LOCKED",
    message:
      "Directory data cannot be locked: held by this process. Close it there, or use another " +
      "directory; a copy opens once the file LOCK in it is removed. Programs can share a " +
      "directory if all of them open it with { shared: true }",
  });
  // The process is running, but nothing listens on its socket.
  await throwIfHolderAlive("data", await lockTextForThisProcess("LOCK.0123abcd"));
});
