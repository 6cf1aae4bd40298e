import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import { startLeaderAndFollower } from "../../../test/support/following-server.ts";
import { GrpcCaller, nextStreamMessage } from "../../../test/support/grpc-caller.ts";

test("LeaderCallForwarder forwards calls and streams, with their errors", async (t) => {
  const { grpc, led, state, loseLeader } = await startLeaderAndFollower(t);
  const caller = new GrpcCaller(grpc);
  t.after(() => caller.close());
  const stream = caller.stream("EventService", "Subscribe");
  stream.write({ consumer_group: "g", topic: "t", partition_id: -1 });
  const next = nextStreamMessage(stream);
  const payload = Buffer.alloc(300_000, "x");
  const event = { message_id: "a", topic: "t", payload, schedule_ts: String(Date.now()) };
  await caller.call("EventService", "Publish", { event });
  assert.equal((await led.events.get("t", "a"))?.payload.length, payload.length);
  assert.equal(((await next)["event"] as typeof event).payload.length, payload.length);
  const none = caller.call("ConsumerGroupService", "GetConsumerGroup", { group_id: "none" });
  await assert.rejects(none, { code: status.NOT_FOUND });

  const ended = once(stream, "error");
  await loseLeader();
  assert.equal((await ended)[0].code, status.UNAVAILABLE);
  const lost = caller.call("TopicService", "ListTopics");
  await assert.rejects(lost, { code: status.UNAVAILABLE });
  state.leads = true;
  const { topics } = await caller.call("TopicService", "ListTopics");
  assert.equal((topics as object[]).length, 1);
});

test("LeaderCallForwarder survives connections that close immediately", async (t) => {
  const { grpc, state } = await startLeaderAndFollower(t);
  const caller = new GrpcCaller(grpc);
  t.after(() => caller.close());
  state.breaks = true;
  for (let call = 0; call < 5; call++) {
    await assert.rejects(caller.call("TopicService", "ListTopics"), { code: status.UNAVAILABLE });
  }
  state.breaks = false;
  await caller.call("TopicService", "ListTopics");
});

test("LeaderCallForwarder serves stale reads locally", async (t) => {
  const { grpc, old, led, state, loseLeader } = await startLeaderAndFollower(t);
  await led.events.configureTopic("new", {});
  await old.events.configureTopic("old", {});
  const names = async (caller: GrpcCaller): Promise<unknown> => {
    const { topics } = await caller.call("TopicService", "ListTopics");
    return (topics as { readonly topic: string }[]).map(({ topic }) => topic);
  };
  const stale = new GrpcCaller(grpc, { "cronos-stale": "true" });
  const newest = new GrpcCaller(grpc);
  assert.deepEqual([await names(stale), await names(newest)], [["old"], ["new"]]);
  assert.equal(state.refreshed, 1);
  await loseLeader();
  assert.deepEqual(await names(stale), ["old"]);
  await assert.rejects(names(newest), { code: status.UNAVAILABLE });
  stale.close();
  newest.close();
});

test("LeaderCallForwarder passes on a response that has only headers, and no gRPC status", async (t) => {
  const { grpc } = await startLeaderAndFollower(t);
  const session = connect(`http://${grpc}`);
  t.after(() => session.destroy());
  const call = session.request({ ":method": "POST", ":path": "/a/b", "content-type": "text/xml" });
  call.on("trailers", (trailers) => assert.fail(JSON.stringify(trailers)));
  const [[headers]] = await Promise.all([once(call, "response"), once(call.end().resume(), "end")]);
  assert.equal(headers[":status"], 415);
  session.destroy();
});
