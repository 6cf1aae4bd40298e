import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect as connectSocket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Client, credentials, status } from "@grpc/grpc-js";
import type { ServiceError } from "@grpc/grpc-js";
import { GrpcCaller, nextStreamMessage } from "../../../test/support/grpc-caller.ts";
import { open } from "../../engine/open/open.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { CronosError } from "../../base/errors.ts";
import { listenGrpc } from "./listen.ts";
import { directPathOf } from "./messages/direct-calls.ts";
import { encodeDataValue } from "./messages/data-values.ts";
import { findRpcMethod } from "./messages/proto-file.ts";
import type { ServiceName } from "./messages/proto-file.ts";
import { orderedRequestHeader } from "./envelopes/ordered-requests.ts";

/** Serves two databases, so that a response shows which of them handled the call. */
async function served(t: TestContext) {
  const own = await open(":memory:");
  const other = await open(":memory:");
  const clock = new RealClock();
  const at = { address: "127.0.0.1:0", clock };
  const meta = await listenGrpc({ ...at, engine: other });
  const state = { isDown: false };
  const front = await listenGrpc({
    ...at,
    engine: own,
    front: {
      connect: async () => {
        if (state.isDown) throw new CronosError("UNAVAILABLE", "Shard 0 is not running: 100 %");
        return connectSocket(Number(meta.address.split(":")[1]), "127.0.0.1");
      },
    },
  });
  const caller = new GrpcCaller(front.address);
  t.after(async () => {
    caller.close();
    await Promise.all([front.close(), meta.close()]);
    await Promise.all([own.close(), other.close()]);
  });
  return { own, other, meta, front, caller, state };
}

test("publishes are served locally, and other calls are relayed with their errors and streams", async (t) => {
  const { own, other, caller } = await served(t);
  const event = { topic: "here", message_id: "1", schedule_ts: 1, payload: Buffer.from("x") };
  await caller.call("EventService", "Publish", { event });
  assert.equal((await own.events.listTopics())[0]?.topic, "here");
  const payload = Buffer.alloc(1_000_000, 7);
  for (const id of "abcdefgh") await other.events.publish({ topic: "there", id, payload });
  const replay = caller.read("EventService", "Replay", { topic: "there", partition_id: -1 });
  const replayed = (await replay.toArray()) as { event: { payload: Buffer } }[];
  assert.equal(replayed.filter((each) => payload.equals(each.event.payload)).length, 8);
  const listed = caller.call("EventService", "ListPending", { topic: "ä 100%" });
  await assert.rejects(listed, ({ code, details, metadata }: ServiceError) => {
    assert.deepEqual([code, details], [status.NOT_FOUND, "Topic ä 100% does not exist"]);
    return String(metadata.get("cronos-code")) === "NOT_FOUND";
  });
  const ids = Array.from({ length: 20_000 }, (_, n) => `${n}`.repeat(20));
  const cancel = { topic: "there", message_ids: [...ids, "a"] };
  assert.equal((await caller.call("EventService", "Cancel", cancel))["cancelled_count"], 1);
});

test("ordered calls start after an earlier one is complete, cancelled or malformed", async (t) => {
  const { other, meta } = await served(t);
  const session = connectHttp2(`http://${meta.address}`).on("error", () => {});
  t.after(() => session.destroy());
  const { path, requestSerialize } = findRpcMethod("DataService", "Call");
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
  const begin = () =>
    session
      .request({ ...headers, [orderedRequestHeader]: "1" })
      .on("error", () => {})
      .resume();
  const frame = (message: Buffer) =>
    Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]);
  const set = (value: string) =>
    frame(
      requestSerialize({ operation: "keys.set", arguments: ["k", value].map(encodeDataValue) }),
    );
  const [cancelled, malformed, doubled, first, last] = [
    begin(),
    begin(),
    begin(),
    begin(),
    begin(),
  ];
  const answered = once(last.end(set("last")), "close");
  await once(session.request(headers).end(set("unordered")).resume(), "close");
  assert.equal(String(await other.keys.get("k")), "unordered");
  first.end(set("first"));
  doubled.end(Buffer.concat([set("1"), set("2")]));
  malformed.end(frame(Buffer.of(0xff)));
  cancelled.destroy(new Error("Cancelled"));
  await answered;
  assert.equal(String(await other.keys.get("k")), "last");
});

test("calls fail as unavailable when either end stops", async (t) => {
  const { other, meta, front, caller, state } = await served(t);
  for (const n of [0, 1])
    await other.events.publish({ topic: "t", id: `${n}`, payload: "x", in: n * 1e9 });
  const replay = async () => {
    const stream = caller.read("EventService", "Replay", {
      topic: "t",
      partition_id: -1,
      speed: 1,
    });
    const failed = once(stream, "error");
    await nextStreamMessage(stream);
    return { failed };
  };
  const first = await replay();
  await Promise.all([meta.close(), first.failed]);
  assert.equal((await first.failed)[0].code, status.UNAVAILABLE);
  state.isDown = true;
  await assert.rejects(caller.call("TopicService", "ListTopics"), {
    code: status.UNAVAILABLE,
    details: "Shard 0 is not running: 100 %",
  });
  await front.drain();
});

test("direct paths are served locally, and only for operations with an owner", async (t) => {
  const { own, front, state } = await served(t);
  state.isDown = true;
  await own.events.publish({ topic: "t", id: "1", payload: "x" });
  const client = new Client(front.address, credentials.createInsecure());
  t.after(() => client.close());
  const codeOf = (service: ServiceName, rpc: string, request: object) => {
    const {
      path,
      requestSerialize: encode,
      responseDeserialize: decode,
    } = findRpcMethod(service, rpc);
    return new Promise((resolve) => {
      client.makeUnaryRequest(directPathOf(path), encode, decode, request, (error) => {
        resolve(error?.code ?? status.OK);
      });
    });
  };
  const result = { operation: "events.result", arguments: ["t", "1"].map(encodeDataValue) };
  for (const [service, rpc, request, code] of [
    ["DataService", "Transact", { operation: "begin" }, status.OK],
    ["DataService", "Call", result, status.OK],
    ["EventService", "GetEvent", { topic: "t", message_id: "1" }, status.OK],
    ["DataService", "Call", { operation: "namespaces.list" }, status.INVALID_ARGUMENT],
    ["TopicService", "DeleteTopic", { topic: "t" }, status.UNIMPLEMENTED],
  ] as const) {
    assert.equal(await codeOf(service, rpc, request), code, rpc);
  }
});
