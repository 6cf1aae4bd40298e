import assert from "node:assert/strict";
import { test } from "node:test";
import { findMajorityStreamState, hasQuorum } from "./reported-stream-state.ts";
import type { ReportedStreamState } from "./reported-stream-state.ts";

function ledBy(server: string): ReportedStreamState {
  if (server === "-") return undefined;
  return { stream: "log", wanted: 3, copies: [{ server, state: "current" }] };
}

test("findMajorityStreamState() ignores a server that the others contradict", () => {
  const cases = { aaa: "a", abb: "b", "-bb": "b", "a--": "-", "---": "-", ab: "-", a: "a" };
  for (const [leaders, expected] of Object.entries(cases)) {
    assert.deepEqual(findMajorityStreamState(Array.from(leaders, ledBy)), ledBy(expected), leaders);
  }
});

test("hasQuorum() counts the servers that recently answered the leader, current or not", () => {
  const heardAgo = (...ms: number[]) => {
    const peer = { name: "b", current: true, offline: false, lag: 0 };
    return hasQuorum({ replicas: ms.map((each) => ({ ...peer, active: each * 1e6 })) });
  };
  assert.deepEqual([heardAgo(900, 900), heardAgo(900, 9_000), heardAgo()], [true, true, true]);
  assert.deepEqual([heardAgo(3_000, 3_000), heardAgo(0, 0)], [false, false]);
  assert.equal(hasQuorum(undefined), true);
});
