import assert from "node:assert/strict";
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { startEchoServer } from "../../../test/support/echo-http2-server.ts";
import { UpstreamSession } from "./upstream-session.ts";

for (const [calls, bytes] of [
  [10, 200_000],
  [30, 1_000_000],
  [3_000, 10],
] as const) {
  test(`an upstream session completes ${calls} concurrent calls with ${bytes} bytes each way`, async (t) => {
    const path = await startEchoServer(t);
    const session = new UpstreamSession(async () => connect(path));
    t.after(() => session.close());
    const body = Buffer.alloc(bytes, 7);
    const call = async (): Promise<boolean> => {
      const stream = await session.request({ ":method": "POST", ":path": "/" }, () => true);
      return body.equals(await buffer(stream.end(body)));
    };
    // The first call ends after both sides have raised their windows.
    await call();
    const echoed = await Promise.all(Array.from({ length: calls }, call));
    assert.deepEqual(new Set(echoed), new Set([true]));
  });
}
