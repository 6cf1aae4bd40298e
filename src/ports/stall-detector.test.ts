import assert from "node:assert/strict";
import { test } from "node:test";
import { StallDetector } from "./stall-detector.ts";
import type { Stall, Work } from "./stall-detector.ts";

function setUp() {
  const time = { now: 0, idle: 0 };
  const detector = new StallDetector({ monotonic: () => time.now, idleMs: () => time.idle });
  const stalls: Stall[] = [];
  detector.onStall((stall) => stalls.push(stall));
  const work = (ms: number) => void (time.now += ms);
  const idle = (ms: number) => {
    time.now += ms;
    time.idle += ms;
  };
  const causes = () =>
    stalls.map((stall) => [stall, ...(stall.alternatives ?? [])].map((each) => each.operation));
  const run = (named: Work, ms: number) => {
    detector.switchTo({ work: named });
    work(ms);
    detector.switchTo(undefined);
  };
  return { detector, stalls, work, idle, run, causes };
}

function workOf(operation: string, more: Partial<Work> = {}): Work {
  return { client: operation, describe: () => ({ operation, client: "ann" }), ...more };
}

test("a long step after I/O is reported with the request in progress, without the idle time", () => {
  const { detector, stalls, work, idle } = setUp();
  detector.watchGaps();
  const request = workOf("DROP");
  detector.openRequest(request);
  idle(5000);
  work(20);
  detector.check();
  idle(40);
  work(250);
  detector.closeRequest(request);
  detector.check();
  assert.deepEqual(stalls, [
    { operation: "DROP", client: "ann", alternatives: [], ms: 250, processorMs: 250 },
  ]);
});

test("work that begins with an old reading of the clock is not blamed for the time since", () => {
  const { detector, stalls, work, run } = setUp();
  for (let slice = 0; slice < 100; slice++) run(workOf("parsing"), 4);
  detector.switchTo({ work: workOf("MSET") }, 0);
  work(4);
  detector.switchTo(undefined);
  assert.deepEqual(stalls, []);
});

test("sliced work is the most likely cause, then the oldest request that waits for nobody", () => {
  const { detector, work, run, causes } = setUp();
  detector.watchGaps();
  detector.openRequest(workOf("BLPOP", { isWaiting: true }));
  const [old, sliced] = [workOf("old"), workOf("sliced")];
  for (const each of [old, sliced, ...["a", "a", "b", "c"].map((name) => workOf(name))]) {
    detector.openRequest(each);
  }
  run(sliced, 4);
  run(workOf("answered"), 4);
  run(workOf("idle maintenance", { isUpkeep: true }), 0.1);
  work(200);
  detector.closeRequest(sliced);
  work(200);
  detector.check();
  assert.deepEqual(causes(), [
    ["sliced", "old", "a", "b"],
    ["old", "a", "b", "c"],
  ]);
});

test("background work is a possible cause only shortly after a slice", () => {
  const { detector, work, idle, run, causes } = setUp();
  detector.watchGaps();
  run(workOf("backup", { isUpkeep: true }), 4);
  for (const ms of [10, 2000]) {
    idle(ms);
    detector.check();
    work(200);
    detector.check();
  }
  assert.deepEqual(causes(), [["backup"], ["a long request or background task"]]);
});

test("named work is reported once, and does not count toward the gaps around it", () => {
  const { detector, stalls, work } = setUp();
  detector.watchGaps();
  detector.openRequest(workOf("other"));
  work(60);
  detector.switchTo({ work: workOf("EVAL") });
  work(300);
  detector.check();
  detector.switchTo(undefined);
  work(60);
  detector.check();
  assert.deepEqual(stalls, [{ operation: "EVAL", client: "ann", ms: 300, processorMs: 300 }]);
});

test("a fallback name is certain only if no other client has a request in progress", () => {
  const { detector, run, causes } = setUp();
  detector.watchGaps();
  const commit = workOf("commit", { client: "EXEC", isFallback: true });
  for (const name of ["EXEC", "find"]) {
    detector.openRequest(workOf(name));
    run(commit, 200);
  }
  assert.deepEqual(causes(), [["commit"], ["commit", "find"]]);
});

test("a long turn of short steps is reported, but neither a busy loop nor a stall again", () => {
  const { detector, run, causes } = setUp();
  detector.watchGaps();
  detector.checkTurn();
  for (const steps of [[50], [60], [400], [80, 80, 80]]) {
    for (const ms of steps) run(workOf("request"), ms);
    detector.checkTurn();
  }
  assert.deepEqual(causes(), [["request"], ["many short steps in a row"]]);
});

test("an idle process is checked rarely, and the first work after that is no long turn", () => {
  const { detector, stalls, idle, run } = setUp();
  detector.watchGaps();
  idle(detector.checkTurn());
  assert.equal(detector.checkTurn(), 500);
  for (let count = 0; count < 50; count++) run(workOf("request"), 10);
  assert.equal(detector.checkTurn(), 50);
  assert.deepEqual(stalls, []);
});

test("many clients that leave together are a more likely cause than a short request", () => {
  const { detector, work, causes } = setUp();
  detector.watchGaps();
  detector.openRequest(workOf("Ack"));
  for (const count of [1000, 1]) {
    for (let left = count; left > 0; left--) detector.noteDeparture();
    work(200);
    detector.checkTurn();
  }
  assert.deepEqual(causes(), [["closing many connections or requests", "Ack"], ["Ack"]]);
});

test("gaps are not reported unless they are watched, because they may be an application's", () => {
  const { detector, stalls, work } = setUp();
  detector.watchGaps()();
  work(500);
  detector.check();
  detector.switchTo({ work: workOf("GET") });
  assert.deepEqual(stalls, []);
});
