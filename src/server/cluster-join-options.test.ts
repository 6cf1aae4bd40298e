import assert from "node:assert/strict";
import { hostname } from "node:os";
import { test } from "node:test";
import { localNatsServer } from "./cluster-join-options.ts";

test("localNatsServer() finds the one NATS server on this machine", () => {
  const others = ["nats://other.invalid:4222", "192.0.2.77"];
  assert.equal(localNatsServer(others), undefined);
  assert.equal(localNatsServer([...others, "tls://ann:secret@127.0.0.1:5222"]), "127.0.0.1:5222");
  assert.equal(localNatsServer([...others, hostname()]), `${hostname()}:4222`);
  assert.equal(localNatsServer(["127.0.0.1:1", "127.0.0.1:2"]), undefined);
});
