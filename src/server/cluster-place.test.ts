import assert from "node:assert/strict";
import { hostname } from "node:os";
import { test } from "node:test";
import { localServer } from "./cluster-place.ts";

test("localServer() finds the one NATS server on this machine", () => {
  const others = ["nats://other.invalid:4222", "192.0.2.77"];
  assert.equal(localServer(others), undefined);
  assert.equal(localServer([...others, "tls://ann:secret@127.0.0.1:5222"]), "127.0.0.1:5222");
  assert.equal(localServer([...others, hostname()]), `${hostname()}:4222`);
  assert.equal(localServer(["127.0.0.1:1", "127.0.0.1:2"]), undefined);
});
