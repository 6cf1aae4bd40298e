import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../test/support/real-server.ts";
import { benchMoves } from "./replicas.ts";

test("benchMoves() adds and drains a node while clients work", async (t) => {
  if (requireServer(t, "nats-server") === undefined) return;
  const figures = await benchMoves({ shards: 3, keys: 500, steadyMs: 100 });
  for (const phase of ["add", "drain"]) {
    const [requests = 0, failed = 0] = [figures[`${phase}: requests`], figures[`${phase}: failed`]];
    assert.ok(requests > failed, JSON.stringify(figures));
  }
});
