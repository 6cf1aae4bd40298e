/** Tests both proxies of gRPC calls with a server that stops as soon as it has sent its response. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:http2";
import type { ServerHttp2Stream } from "node:http2";
import { connect as connectSocket } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { status } from "@grpc/grpc-js";
import { must } from "../../base/assert.ts";
import { open } from "../../engine/open/open.ts";
import { RealClock } from "../../ports/real-clock.ts";
import type { LeaderConnector } from "../leader-connector.ts";
import { listenGrpc } from "./listen.ts";

const MESSAGE_BYTES = 1_000;
/** More than the client's window and the proxy's buffers, and less than the proxy's window. */
const MESSAGES = 200;
const grpcHeaders = { "content-type": "application/grpc" };

/** Starts a call whose client does not read. It ends its request only if the rpc is unary. */
async function startCall(t: TestContext, role: "leader" | "front", isUnary = false) {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  let socket: Socket;
  const connector = {
    connect: async () => (socket = connectSocket(port, "127.0.0.1")),
  } as unknown as LeaderConnector;
  const engine = await open(":memory:");
  const options = { address: "127.0.0.1:0", clock: new RealClock(), engine, [role]: connector };
  const listener = await listenGrpc(options);
  const session = connect(`http://${listener.address}`);
  t.after(async () => {
    session.destroy();
    server.close();
    await listener.close().then(() => engine.close());
  });
  const path = isUnary ? "/cronos_db.TopicService/ListTopics" : "/cronos_db.DataService/Transact";
  const call = session.request({
    ":method": "POST",
    ":path": path,
    te: "trailers",
    ...grpcHeaders,
  });
  if (isUnary) call.end(Buffer.alloc(5));
  const trailers = once(call, "trailers");
  const [stream] = (await once(server, "stream")) as [ServerHttp2Stream];
  const serverSession = must(stream.session);
  stream.on("error", () => {}).resume();
  stream.respond({ ":status": 200, ...grpcHeaders }, { waitForTrailers: true });
  const message = Buffer.alloc(MESSAGE_BYTES);
  message.writeUInt32BE(MESSAGE_BYTES - 5, 1);
  return {
    stream,
    send: (count: number) => {
      const bytes = Buffer.concat(Array.from({ length: count }, () => message));
      return new Promise((resolve) => stream.write(bytes, resolve));
    },
    /** Closes the server's connection after the proxy has received everything that was sent. */
    stop: async () => {
      await new Promise((resolve) => setImmediate(() => serverSession.ping(resolve)));
      const closed = new Promise((resolve) => socket.once("close", resolve));
      serverSession.destroy();
      await closed;
    },
    read: async () => {
      let bytes = 0;
      await once(
        call.on("data", (piece: Buffer) => (bytes += piece.length)),
        "end",
      );
      return [bytes / MESSAGE_BYTES, Number((await trailers)[0]["grpc-status"])];
    },
  };
}

async function succeed(stream: ServerHttp2Stream): Promise<void> {
  await once(stream.end(), "wantTrailers");
  stream.sendTrailers({ "grpc-status": status.OK });
}

for (const [proxy, role, isUnary] of [
  ["a follower", "leader", false],
  ["a shard's process", "front", false],
  ["in a unary call, a shard's process", "front", true],
] as const) {
  test(`${proxy} gives a slow client the whole response of a server that has stopped`, async (t) => {
    const { stream, send, stop, read } = await startCall(t, role, isUnary);
    await send(MESSAGES);
    await succeed(stream);
    await stop();
    assert.deepEqual(await read(), [MESSAGES, status.OK]);
  });

  test(`${proxy} fails a call whose server stops before its status`, async (t) => {
    const { send, stop, read } = await startCall(t, role, isUnary);
    await send(1);
    await stop();
    assert.deepEqual(await read(), [1, status.UNAVAILABLE]);
  });
}

test("a follower survives the loss of a call whose status it has passed on", async (t) => {
  const { stream, send, stop, read } = await startCall(t, "leader");
  await send(1);
  await succeed(stream);
  const response = read();
  await stop();
  assert.deepEqual(await response, [1, status.OK]);
});
