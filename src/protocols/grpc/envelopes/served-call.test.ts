import assert from "node:assert/strict";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import {
  unaryCallEnvelopes,
  openExchange,
  openCallEnvelope,
} from "../../../../test/support/exchange-caller.ts";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";
import { until } from "../../../../test/support/until.ts";
import { RealClock } from "../../../ports/real-clock.ts";
import { ClientRegistry } from "../../clients.ts";
import { listenGrpc } from "../listen.ts";
import { messageCodecByName } from "../messages/proto-file.ts";
import type { FinishedCallMetrics } from "../services/call-tracking.ts";

test("each call of an exchange has its own login", async (t) => {
  const { address, database } = await serveDatabase(t);
  const names = { isCommand: () => true, isCategory: () => true };
  await database.users.change("ann", ["on", ">secret", "allkeys", "+@all"], names);
  database.users.requirePassword("root");
  const exchange = openExchange(t, address);
  const logins = ["ann:secret", "ann:wrong", undefined];
  const ends = logins.map((login, at) => {
    const rpc = "TopicService/ListTopics";
    const [, ...rest] = unaryCallEnvelopes(at + 1, rpc, Buffer.of());
    const metadata = login && `authorization:Basic ${btoa(login)}\n`;
    exchange.send(openCallEnvelope(at + 1, rpc, metadata), ...rest);
    return exchange.next(at + 1, "STATUS");
  });
  const codes = (await Promise.all(ends)).map(({ number }) => status[number]);
  assert.deepEqual(codes, ["OK", "UNAUTHENTICATED", "UNAUTHENTICATED"]);
});

test("calls are counted by their own rpcs, and end with their exchange", async (t) => {
  const { database } = await serveDatabase(t);
  const clock = new RealClock();
  const clients = new ClientRegistry(clock, database.users);
  const ended: string[] = [];
  const onCall = ({ method, code }: FinishedCallMetrics) => void ended.push(`${method} ${code}`);
  const options = { engine: database, address: "127.0.0.1:0", clock, clients, onCall };
  const listener = await listenGrpc(options);
  t.after(() => listener.close());
  const exchange = openExchange(t, listener.address);
  const bytes = messageCodecByName("SubscribeRequest").serialize({ topic: "t" });
  for (const call of [1, 2]) {
    exchange.send(...unaryCallEnvelopes(call, "EventService/Subscribe", bytes));
    await exchange.next(call, "HEADERS");
  }
  exchange.send(
    { call: 1, kind: "CANCEL" },
    ...unaryCallEnvelopes(3, "TopicService/ListTopics", Buffer.of()),
  );
  await until(() => ended.length === 2);
  exchange.stream.cancel();
  await until(() => ended.length === 3);
  assert.deepEqual(ended.sort(), ["ListTopics OK", "Subscribe CANCELLED", "Subscribe CANCELLED"]);
});
