import assert from "node:assert/strict";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import {
  unaryCallEnvelopes,
  openExchange,
  openCallEnvelope,
} from "../../../../test/support/exchange-caller.ts";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";
import { serveFakeEvents } from "../../../../test/support/grpc-fixture.ts";
import { until } from "../../../../test/support/until.ts";
import { EventsService } from "../../../engine/events/events-service.ts";
import { GroupAdmin } from "../../../engine/events/group-admin.ts";
import { RealClock } from "../../../ports/real-clock.ts";
import { messageCodecByName } from "../messages/proto-file.ts";
import { CallFlowControl, FLOW_WINDOW_BYTES } from "./call-flow.ts";

const publish = "EventService/Publish";

function event(id: string): Buffer {
  const fields = { message_id: id, topic: "t", schedule_ts: 1, payload: Buffer.from("x") };
  return messageCodecByName("PublishRequest").serialize({ event: fields });
}

test("an exchange answers each call, and ends when its client does", async (t) => {
  const { address, database } = await serveDatabase(t);
  const exchange = openExchange(t, address);
  const calls = Array.from({ length: 2000 }, (_, at) =>
    unaryCallEnvelopes(at + 1, publish, event(`e${at}`)),
  );
  exchange.send(...calls.flat());
  exchange.stream.end();
  assert.equal((await exchange.ended).code, status.OK);
  const ends = await until(() => {
    const found = exchange.received.filter(({ kind }) => kind === "STATUS");
    return found.length === 2000 && found;
  });
  assert.ok(ends.every(({ number }) => number === status.OK));
  assert.equal((await database.events.get("t", "e1999"))?.id, "e1999");
});

test("a burst of slow calls on events lets other work run", async (t) => {
  const clock = new RealClock();
  const { remote, database } = await serveDatabase(t, { clock });
  const state = { addedMs: 0, inTurn: 0, mostInTurn: 0 };
  const monotonic = clock.monotonic.bind(clock);
  t.mock.method(clock, "monotonic", () => monotonic() + state.addedMs);
  const { create } = GroupAdmin.prototype;
  function createSlowly(this: GroupAdmin, ...args: Parameters<typeof create>) {
    state.addedMs += 2;
    if (state.inTurn === 0) setImmediate(() => (state.inTurn = 0));
    state.mostInTurn = Math.max(state.mostInTurn, ++state.inTurn);
    return create.apply(this, args);
  }
  t.mock.method(GroupAdmin.prototype, "create", createSlowly);
  const topics = Array.from({ length: 100 }, (_, at) => `t${at}`);
  await Promise.all(topics.map((topic) => remote.events.createGroup("g", topic)));
  assert.ok(state.mostInTurn > 0 && state.mostInTurn <= 10, String(state.mostInTurn));
  assert.equal((await database.events.listGroups("t99")).length, 1);
});

test("a burst of subscriptions joins its groups in several turns", async (t) => {
  const clock = new RealClock();
  const { remote } = await serveDatabase(t, { clock });
  // Only the estimate may end a turn.
  t.mock.method(clock, "monotonic", () => 0);
  const state = { joined: 0, inTurn: 0, mostInTurn: 0 };
  const { subscribeEncoded } = EventsService.prototype;
  function count(this: EventsService, ...args: Parameters<typeof subscribeEncoded>) {
    state.joined++;
    if (state.inTurn === 0) setImmediate(() => (state.inTurn = 0));
    state.mostInTurn = Math.max(state.mostInTurn, ++state.inTurn);
    return subscribeEncoded.apply(this, args);
  }
  t.mock.method(EventsService.prototype, "subscribeEncoded", count);
  const subscribe = (at: number) => remote.events.subscribe({ topic: `t${at}`, group: "g" });
  await Promise.all(Array.from({ length: 300 }, (_, at) => subscribe(at)));
  await until(() => state.joined === 300);
  assert.ok(state.mostInTurn <= 100, String(state.mostInTurn));
});

test("an invalid call fails without affecting other calls", async (t) => {
  const exchange = openExchange(t, (await serveDatabase(t)).address);
  const message = { kind: "MESSAGE", bytes: event("a") };
  exchange.send(
    openCallEnvelope(1, "EventService/Unknown"),
    openCallEnvelope(2, "EnvelopeService/Exchange"),
    openCallEnvelope(3, publish, "a:".padEnd(70_000, "b")),
    ...unaryCallEnvelopes(4, "TopicService/ConfigureTopic", Buffer.of(0x0a, 0xff)),
    openCallEnvelope(5, publish),
    { call: 5, kind: "END" },
    openCallEnvelope(6, publish),
    { call: 6, ...message },
    { call: 6, ...message },
    { call: 99, ...message },
    ...unaryCallEnvelopes(7, publish, event("a")),
  );
  const ends = await Promise.all([1, 2, 3, 4, 5, 6, 7].map((id) => exchange.next(id, "STATUS")));
  assert.deepEqual(
    ends.map(({ number }) => status[number]).join(" "),
    "UNIMPLEMENTED UNIMPLEMENTED INVALID_ARGUMENT INTERNAL UNIMPLEMENTED UNIMPLEMENTED OK",
  );
});

test("malformed bytes or a duplicate call number end the exchange", async (t) => {
  const { address } = await serveDatabase(t);
  const malformed = openExchange(t, address);
  const doubled = openExchange(t, address);
  malformed.stream.write(Buffer.of(0x0a, 0x05, 0x08));
  doubled.send(openCallEnvelope(1, publish), openCallEnvelope(1, publish));
  assert.match((await malformed.ended).details, /ends inside a field/);
  assert.match((await doubled.ended).details, /not in use, not 1$/);
});

test("a call that sends beyond its window is ended", async (t) => {
  const exchange = openExchange(t, (await serveDatabase(t)).address);
  // One turn reads less than a window, so a call that keeps up would stay within it.
  t.mock.method(CallFlowControl.prototype, "want", () => {});
  const request = { operation: "begin".padEnd(1000) };
  const bytes = messageCodecByName("DataRequest").serialize(request);
  const length = (2 * FLOW_WINDOW_BYTES) / 1000;
  const messages = Array.from({ length }, () => ({ call: 1, kind: "MESSAGE", bytes }));
  exchange.send(openCallEnvelope(1, "DataService/Transact"), ...messages);
  assert.match(String((await exchange.next(1, "STATUS")).bytes), /beyond the window/);
});

test("a shutdown answers the calls in progress, refuses new ones and ends with OK", async (t) => {
  const { listener, caller, events } = await serveFakeEvents(t);
  caller.close();
  const exchange = openExchange(t, listener.address);
  const [begun, ...rest] = unaryCallEnvelopes(1, publish, event("a"));
  exchange.send(begun ?? {}, ...unaryCallEnvelopes(2, publish, event("b")));
  await exchange.next(2, "STATUS");
  const drained = listener.drain();
  await exchange.next(0, "REFUSED");
  exchange.send(...unaryCallEnvelopes(3, publish, event("c")), ...rest);
  await exchange.next(3, "REFUSED");
  assert.equal((await exchange.next(1, "STATUS")).number, status.OK);
  assert.equal((await exchange.ended).code, status.OK);
  assert.equal(await events.get("t", "c"), undefined);
  await drained;
});
