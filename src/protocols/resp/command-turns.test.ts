import assert from "node:assert/strict";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { runAfterMicrotasks } from "../../ports/machine-time.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { ConnectedClient } from "./client.ts";
import { CommandTurns } from "./command-turns.ts";
import { commandTable } from "./commands.ts";
import { listenResp } from "./listen.ts";

/** Sends commands that end the connection, and returns what arrives after the reply to HELLO. */
async function repliesTo(t: TestContext, commands: string[], isBusy: boolean): Promise<string> {
  const clock = new RealClock();
  const { engine } = await memoryEngine(clock);
  const listener = await listenResp({
    engine,
    clock,
    host: "127.0.0.1",
    port: 0,
    table: commandTable,
    nodeName: "a",
    memoryBytes: () => 0,
    onFault: assert.ifError,
  });
  t.after(() => listener.close().then(() => engine.close()));
  // The wait is long enough for the earlier replies to leave first.
  if (isBusy) t.mock.method(CommandTurns.prototype, "admit", () => waitForIdle(5));
  const socket = connect(listener.port, "127.0.0.1");
  socket.write(["HELLO 3", "PING", ...commands, ""].join("\r\n"));
  const received = await text(socket);
  return received.slice(received.indexOf("+PONG"));
}

for (const commands of [
  ["QUIT"],
  ["SET k 1", "QUIT"],
  ["CLIENT KILL TYPE normal SKIPME no"],
  ["SUBSCRIBE news", "PUBLISH news hello", "QUIT"],
]) {
  test(`waiting for a turn changes no reply: ${commands.join(", ")}`, async (t) => {
    const expected = await repliesTo(t, commands, false);
    assert.match(expected, /(?:\+OK|:1)\r\n$/);
    assert.equal(await repliesTo(t, commands, true), expected);
  });
}

test("a long pipeline of NACKs pauses for a turn, and does not queue behind requests", async () => {
  let now = 0;
  const clock = {
    monotonic: () => now,
    soon: (run: () => void) => void setImmediate(run),
    afterPromises: runAfterMicrotasks,
  };
  const turns = new CommandTurns({ server: { clock } } as unknown as ConnectedClient);
  schedulerOf(clock).holdRequests(true);
  const pauses: number[] = [];
  for (let at = 0; at <= 321; at++) {
    now = at / 16;
    const turn = turns.admit(commandTable.find(Buffer.from("EVENT.NACK")) ?? assert.fail(), now);
    if (turn === undefined) continue;
    pauses.push(at);
    await turn;
    turns.resume();
  }
  assert.deepEqual(pauses, [160, 321]);
  assert.ok(
    turns.admit(commandTable.find(Buffer.from("GET")), -1),
    "The pause must not admit other commands",
  );
});
