import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Channel, credentials, Metadata } from "@grpc/grpc-js";
import { startEchoServer } from "../../test/support/echo-http2-server.ts";
import { WriteBehindCredentials } from "./write-behind-credentials.ts";

/** Returns a function that makes a call, and resolves with the size of its response. */
async function openChannel(t: TestContext) {
  const wrapping = new WriteBehindCredentials(credentials.createInsecure());
  const settings = { "grpc-node.flow_control_window": 8 * 1024 * 1024 };
  const channel = new Channel(`unix:${await startEchoServer(t)}`, wrapping, settings);
  t.after(() => channel.close());
  return (bytes: number) => {
    const call = wrapping.track(
      channel.createCall("/e/Echo", Infinity, undefined, null, undefined),
    );
    return new Promise<number>((resolve) => {
      let size = -1;
      call.start(new Metadata(), {
        onReceiveMetadata: () => {},
        onReceiveMessage: (message: Buffer) => void (size = message.length),
        onReceiveStatus: () => resolve(size),
      });
      call.sendMessageWithContext({}, Buffer.alloc(bytes));
      call.halfClose();
      call.startRead();
    });
  };
}

test("large requests and large responses do not block each other", async (t) => {
  const echo = await openChannel(t);
  await echo(1);
  const sizes = await Promise.all(Array.from({ length: 20 }, () => echo(1_000_000)));
  assert.deepEqual(new Set(sizes), new Set([1_000_000]));
});

test("a connection keeps the process alive only while it has calls", async (t) => {
  const echo = await openChannel(t);
  const { mock } = t.mock.method(Socket.prototype, "connect");
  await echo(1);
  const socket = mock.calls[0]?.this as { _handle: { hasRef(): boolean } };
  assert.equal(socket._handle.hasRef(), false);
  const calls = [echo(1), echo(2_000_000)];
  await calls[0];
  assert.equal(socket._handle.hasRef(), true);
  await calls[1];
  assert.equal(socket._handle.hasRef(), false);
});
