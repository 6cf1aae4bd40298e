import assert from "node:assert/strict";
import { test } from "node:test";
import { connectNode } from "./connect-node.ts";

test("connectNode() names the servers that do not answer, without their password", async () => {
  // No server listens on port 1.
  const servers = ["nats://ann:secret@127.0.0.1:1"];
  await assert.rejects(connectNode({ servers, shard: "0", node: "n1" }), (error) => {
    assert.match(String(error), /Cannot reach the log of the cluster at .*127\.0\.0\.1:1/);
    return !String(error).includes("secret");
  });
});
