import assert from "node:assert/strict";
import { test } from "node:test";
import { agreedView } from "./stream-views.ts";
import type { StreamView } from "./stream-views.ts";

function ledBy(server: string): StreamView {
  if (server === "-") return undefined;
  return { stream: "log", wanted: 3, copies: [{ server, state: "current" }] };
}

test("agreedView() ignores a server that the others contradict", () => {
  const cases = { aaa: "a", abb: "b", "-bb": "b", "a--": "-", "---": "-", ab: "-", a: "a" };
  for (const [leaders, expected] of Object.entries(cases)) {
    assert.deepEqual(agreedView(Array.from(leaders, ledBy)), ledBy(expected), leaders);
  }
});
