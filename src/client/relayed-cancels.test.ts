/** Tests the cancels of calls that a process relays (protocols/grpc/cancel-requests.ts). */
import assert from "node:assert/strict";
import { once, setMaxListeners } from "node:events";
import { constants } from "node:http2";
import { connect as connectSocket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { startEchoServer } from "../../test/support/echo-http2-server.ts";
import { startLeaderAndFollower } from "../../test/support/following-server.ts";
import { until } from "../../test/support/until.ts";
import { connect } from "./connect.ts";
import { ZMapWatchRegistry } from "../engine/keys/zmap-watch-registry.ts";
import { open } from "../engine/open/open.ts";
import { RealClock } from "../ports/real-clock.ts";
import { cancelUpstream } from "../protocols/grpc/cancel-requests.ts";
import { listenGrpc } from "../protocols/grpc/listen.ts";
import type { GrpcListenOptions } from "../protocols/grpc/listen.ts";
import { UpstreamSession } from "../protocols/grpc/upstream-session.ts";

/** More than the resets that Node accepts at once, even if they take a few seconds. */
const CANCELS = 1_300;

async function serve(t: TestContext, front?: GrpcListenOptions["front"]): Promise<string> {
  const engine = await open(":memory:");
  const clock = new RealClock();
  const listener = await listenGrpc({ address: "127.0.0.1:0", clock, engine, front });
  t.after(() => listener.close().then(() => engine.close()));
  return listener.address;
}

const metaShards = {
  "the meta shard": (t: TestContext) => serve(t),
  "a follower of the meta shard": async (t: TestContext) => (await startLeaderAndFollower(t)).grpc,
};

for (const [target, start] of Object.entries(metaShards)) {
  test(`many cancelled calls that were relayed to ${target} end, and other calls continue`, async (t) => {
    const port = Number((await start(t)).split(":")[1]);
    const address = await serve(t, { connect: async () => connectSocket(port, "127.0.0.1") });
    const db = await connect(address, { direct: false });
    t.after(() => db.close());
    const { mock } = t.mock.method(ZMapWatchRegistry.prototype, "watch");
    const cancelling = new AbortController();
    const { signal } = cancelling;
    setMaxListeners(0, signal);
    const { zmap } = db.namespace("global");
    const kept = zmap.watch("kept");
    const cancelled = Array.from({ length: CANCELS }, (_, n) => zmap.watch(`${n}`, { signal }));
    await until(() => mock.callCount() === CANCELS + 1);
    const watches = mock.calls[0]?.this as ZMapWatchRegistry;
    cancelling.abort();
    await Promise.allSettled(cancelled);
    await until(() => watches.count <= 1);
    await Promise.all([kept, zmap.set("kept", "1")]);
    assert.equal(mock.callCount(), CANCELS + 1);
  });
}

test("a stream is reset if the server does not know cancel requests", async (t) => {
  const path = await startEchoServer(t);
  const session = new UpstreamSession(async () => connectSocket(path));
  t.after(() => session.close());
  const stream = await session.request({ ":method": "POST", ":path": "/" }, () => true);
  await once(stream, "response");
  cancelUpstream(stream.resume());
  await once(stream, "close");
  assert.equal(stream.rstCode, constants.NGHTTP2_CANCEL);
});

test("a cancelled stream is released although its complete response is unread", async (t) => {
  const path = await startEchoServer(t);
  const session = new UpstreamSession(async () => connectSocket(path));
  t.after(() => session.close());
  const stream = await session.request({ ":method": "POST", ":path": "/" }, () => true);
  stream.on("data", () => stream.pause()).end(Buffer.alloc(40_000));
  await until(() => stream.closed);
  assert.equal(stream.destroyed, false);
  cancelUpstream(stream);
  await until(() => stream.destroyed);
});
