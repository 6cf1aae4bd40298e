import assert from "node:assert/strict";
import { test } from "node:test";
import { machineClock, RealClock } from "../ports/real-clock.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { STALL_MS } from "../ports/stall-detector.ts";
import { RecentStalls, watchStalls } from "./recent-stalls.ts";
import type { RecordedStall } from "./recent-stalls.ts";

test("a busy machine is not blamed on requests, and hides no operation that held the thread", () => {
  const time = { elapsed: 0, worked: 0 };
  const clock = Object.assign(new SimulatedClock(), {
    monotonic: () => time.elapsed,
    processorMs: () => time.worked,
  });
  const messages: string[] = [];
  const recent = new RecentStalls(clock);
  watchStalls({ clock, log: { info: (_, message) => messages.push(message) } }, recent.add);
  const run = (operation: string, elapsed: number, worked: number) => {
    schedulerOf(clock).enter({ client: {}, describe: () => ({ operation }) });
    time.elapsed += elapsed;
    time.worked += worked;
  };
  run("eval", 150, 140);
  for (let n = 1; n <= 20; n++) run(`get ${n}`, 200 + n, 1);
  run("exec", 900, 300);
  run("ping", 0, 0);
  assert.deepEqual(
    recent.longest.map((each) => [each.operation, each.ms, each.processorMs, each.isSystemDelay]),
    [
      ["exec", 900, 300, false],
      ["get 20", 220, 1, true],
      ["eval", 150, 140, false],
    ],
  );
  assert.match(String(messages[0]), /^An operation held the thread/);
  assert.match(String(messages[1]), /^The process waited for a processor or a disk/);
});

test("the real clock gives the scheduler the processor time", (t) => {
  const clock = new RealClock();
  // Other threads of the test process may use the processor meanwhile.
  const usage = process.cpuUsage();
  t.mock.method(process, "cpuUsage", () => usage);
  const threadMs = clock.threadMs();
  t.mock.method(machineClock as Required<typeof machineClock>, "threadMs", () => threadMs);
  const stalls: RecordedStall[] = [];
  t.after(watchStalls({ clock, log: { info: () => {} } }, (stall) => stalls.push(stall)));
  const start = clock.monotonic();
  const monotonic = t.mock.method(machineClock, "monotonic", () => start);
  schedulerOf(clock).enter({ client: {}, describe: () => ({ operation: "frozen" }) });
  monotonic.mock.mockImplementation(() => start + 2 * STALL_MS);
  schedulerOf(clock).enter({ client: {}, describe: () => ({ operation: "next" }) });
  assert.equal(stalls.find(({ operation }) => operation === "frozen")?.isSystemDelay, true);
});
