import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { runDataMove } from "./run-move.ts";
import { notRunError } from "../../base/outcome.ts";
import { RetryingTaskRunner } from "../links/retrying-task-runner.ts";

for (const [failing, expected, error] of [
  [[], "begin copy copy hold switch settle", undefined],
  [["begin"], "begin settle", "begin"],
  [["copy", "settle"], "begin copy settle", "copy"],
  [["hold"], "begin copy copy hold settle", "hold"],
  [["switch"], "begin copy copy hold switch switch settle", undefined],
  [["settle"], "begin copy copy hold switch settle", "settle"],
] as const) {
  test(`runDataMove() with failures of [${failing.join()}] runs: ${expected}`, async () => {
    const clock = new SimulatedClock();
    const failures = new Set<string>(failing);
    const ran: string[] = [];
    const step = async (name: string): Promise<void> => {
      ran.push(name);
      if (failures.delete(name)) throw notRunError(name);
    };
    const links = { isClosed: false, onUp: () => {} };
    const tasks = new RetryingTaskRunner({
      clock,
      links,
      warn: assert.fail,
      onFault: assert.ifError,
    });
    const outcome = runDataMove(
      { tasks },
      {
        begin: () => step("begin"),
        copy: (round) => step("copy").then(() => round === 2),
        hold: () => step("hold"),
        switchTo: () => step("switch"),
        settle: () => step("settle"),
      },
    ).catch((thrown: Error) => thrown.message);
    await clock.advance(1_000);
    assert.deepEqual([await outcome, ran.join(" ")], [error, expected]);
  });
}
