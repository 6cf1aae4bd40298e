import assert from "node:assert/strict";
import { once } from "node:events";
import { Duplex, duplexPair } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { UNSENT_BYTES_MAX, withWriteBehind } from "./write-behind.ts";

for (const outcome of ["reads", "closes"]) {
  test(`writes end at once up to a limit, and then when the peer ${outcome}`, async () => {
    let unblock: (() => void) | undefined;
    const connection = new Duplex({
      read() {},
      write: (_chunk, _encoding, done) => (unblock ? done() : void (unblock = done)),
    });
    const stream = withWriteBehind(connection);
    const piece = Buffer.alloc(UNSENT_BYTES_MAX / 64);
    let written = 0;
    for (let n = 0; n < 66; n++) stream.write(piece, () => written++);
    await setImmediate();
    assert.equal(written, 64);
    if (outcome === "reads") unblock?.();
    else connection.destroy();
    await setImmediate();
    assert.equal(written, 66);
  });
}

test("data that arrived before the connection closed is still read", async () => {
  const [near, far] = duplexPair();
  const stream = withWriteBehind(near);
  far.write("last reply");
  await setImmediate();
  near.destroy();
  await setImmediate();
  assert.equal(await text(stream), "last reply");
  assert.ok(stream.destroyed);
});

test("the connection's error is passed on, and closing the stream closes the connection", async () => {
  const [failing] = duplexPair();
  const failed = once(withWriteBehind(failing), "error");
  failing.destroy(new Error("reset"));
  assert.equal((await failed)[0].message, "reset");
  const [open] = duplexPair();
  withWriteBehind(open).destroy();
  assert.ok(open.destroyed);
});
