import assert from "node:assert/strict";
import { test } from "node:test";
import { PerCommandCounters } from "./command-stats.ts";
import type { CommandSpec } from "./command.ts";
import { commandTable } from "./commands.ts";
import { MultiQueue } from "./multi-queue.ts";
import { ReplyWriter } from "./reply-writer.ts";

function command(name: string, ...args: readonly Buffer[]) {
  const spec = commandTable.find(Buffer.from(name)) as CommandSpec;
  return { name: Buffer.from(name), spec, args, counts: new PerCommandCounters(name) };
}

test("MultiQueue.take() queues transactional commands up to a size limit", () => {
  const queue = new MultiQueue();
  const reply = new ReplyWriter();
  assert.equal(queue.take(command("exec"), reply), false);
  assert.equal(queue.take(command("get", Buffer.from("k")), reply), true);
  assert.deepEqual([queue.commands.length, queue.mayWrite], [1, false]);
  assert.equal(queue.take(command("publish", Buffer.from("c"), Buffer.from("m")), reply), true);
  assert.deepEqual([queue.commands.length, queue.mayWrite], [2, true]);
  const large = command("set", Buffer.from("k"), Buffer.alloc(64 * 1024 * 1024));
  assert.throws(() => queue.take(large, reply), /^ReplyError: ERR MULTI must have at most/);
  assert.equal(queue.isRefused, true);
  assert.equal(String(reply.take()), "+QUEUED\r\n+QUEUED\r\n");
});
