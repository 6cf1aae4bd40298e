import assert from "node:assert/strict";
import { test } from "node:test";
import type { Links } from "../../cluster/links.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { runMove } from "./run-move.ts";

for (const [failing, expected, error] of [
  [[], "begin copy copy hold switch settle", undefined],
  [["begin"], "begin settle", "begin"],
  [["copy", "settle"], "begin copy settle", "copy"],
  [["hold"], "begin copy copy hold settle", "hold"],
  [["switch"], "begin copy copy hold switch switch settle", undefined],
  [["settle"], "begin copy copy hold switch settle", "settle"],
] as const) {
  test(`runMove() with failures of [${failing.join()}] runs: ${expected}`, async () => {
    const clock = new SimulatedClock();
    const failures = new Set<string>(failing);
    const ran: string[] = [];
    const step = async (name: string): Promise<void> => {
      ran.push(name);
      if (failures.delete(name)) throw new Error(name);
    };
    const outcome = runMove({ clock, links: { isClosed: false } as Links }, {
      begin: () => step("begin"),
      copy: (round) => step("copy").then(() => round === 2),
      hold: () => step("hold"),
      switchTo: () => step("switch"),
      settle: () => step("settle"),
    }).catch((thrown: Error) => thrown.message);
    await clock.advance(1_000);
    assert.deepEqual([await outcome, ran.join(" ")], [error, expected]);
  });
}
