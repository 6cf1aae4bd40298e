/**
 * Tests what happens to the events of a third-party client when it or its network fails. The
 * clients are built from the proto file alone, with the default settings of grpc-js.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { credentials, loadPackageDefinition } from "@grpc/grpc-js";
import type { ClientDuplexStream, GrpcObject, ServiceClientConstructor } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { join } from "node:path";
import { projectRoot } from "../../tools/source-tree.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { TcpRelay } from "../support/tcp-relay.ts";
import { until } from "../support/until.ts";

interface Delivery {
  readonly event: { readonly messageId: string };
  readonly deliveryId: string;
  readonly attempt: number;
}

type Stream = ClientDuplexStream<object, Delivery>;

/** The header of an HTTP/2 frame: 8 bytes, PING, ACK, no stream. */
const pingAnswer = Buffer.from("000008060100000000", "hex");

const definition = loadPackageDefinition(loadSync(join(projectRoot, "proto/cronos_db.proto")));
const EventService = (definition["cronos_db"] as GrpcObject)["EventService"];

/** Creates an EventService client that is closed when the test ends. */
function connect(t: TestContext, address: string, options = {}) {
  const service = EventService as ServiceClientConstructor;
  const client = new service(address, credentials.createInsecure(), options);
  t.after(() => client.close());
  const open = (name: string): Stream => {
    const stream = Reflect.apply(client[name] as () => Stream, client, []);
    stream.on("error", () => {});
    return stream;
  };
  const subscribe = (): Stream => {
    const stream = open("Subscribe");
    stream.write({ consumerGroup: "g", topic: "t", partitionId: -1, maxBatchSize: 1 });
    return stream;
  };
  /** Resolves when both sides have read everything sent so far, including the responses. */
  const roundTrip = async (): Promise<void> => {
    const acks = open("Ack");
    for (let trip = 0; trip < 3; trip++) {
      acks.write({ deliveryId: "none", success: true });
      await once(acks, "data");
    }
    acks.end();
  };
  return { subscribe, acks: () => open("Ack"), roundTrip };
}

test("an event that is too large for a client fails with a reason, without affecting others", async (t) => {
  const { database, address, clock } = await serveDatabase(t);
  await database.events.configureTopic("t", { partitions: 1, maxAttempts: 3 });
  const client = connect(t, address);
  const acks = client.acks().resume();
  const attempts = new Map<string, number[]>();
  let ends = 0;
  const subscribe = (): void => {
    const stream = client.subscribe();
    stream.on("data", ({ event: { messageId }, deliveryId, attempt }: Delivery) => {
      attempts.set(messageId, [...(attempts.get(messageId) ?? []), attempt]);
      // The client is handling several other events when the large one arrives.
      void scenarioPause(100).then(() => acks.write({ deliveryId, success: true }));
    });
    stream.once("error", ({ message }: Error) => {
      if (!/larger than max/.test(message)) return;
      ends++;
      void scenarioPause(10).then(subscribe);
    });
  };
  const payload = Buffer.alloc(4 * 1024 * 1024);
  const small = ["a", "b", "c", "d", "e", "f"];
  for (const id of [...small.slice(0, 3), "large", ...small.slice(3)]) {
    const at = clock.now();
    await database.events.publish({ topic: "t", id, at, payload: id === "large" ? payload : id });
  }
  subscribe();
  const dead = () => database.events.listDeadLetters({ topic: "t" });
  await until(async () => {
    await clock.advance(100);
    return (await dead()).items.length > 0 && attempts.size === small.length;
  });
  const [letter] = (await dead()).items;
  assert.deepEqual([letter?.id, letter?.attempts, ends], ["large", 3, 3]);
  assert.match(letter?.lastError ?? "", /of 4194[34]\d\d bytes: gRPC clients accept 4194304/);
  const all = [...attempts].map(([id, each]) => [id, Math.max(...each)] as const);
  assert.deepEqual(
    all.toSorted(),
    small.map((id) => [id, 1]),
  );
});

test("when a client's network fails silently, only its events in progress count as failed", async (t) => {
  // Mock the timers that grpc-js uses to send pings. The database does not use them.
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const keepalive = { everyMs: 200, timeoutMs: 200 };
  const { database, address, clock } = await serveDatabase(t, { keepalive });
  await database.events.configureTopic("t", { partitions: 1 });
  const relay = await TcpRelay.to(t, address);
  const client = connect(t, relay.address);
  const lost = client.subscribe();
  const had: string[] = [];
  lost.on("data", ({ event }: Delivery) => had.push(event.messageId));
  for (const id of ["a", "b", "c"]) {
    await database.events.publish({ topic: "t", id, at: clock.now(), payload: "x" });
  }
  await until(() => had.length >= 3);
  // The client responds to pings while its network works.
  for (let ping = 0; ping < 6; ping++) {
    t.mock.timers.tick(keepalive.everyMs);
    await client.roundTrip();
  }
  assert.equal((await database.stats()).subscriptions, 1);
  relay.blackhole();
  t.mock.timers.tick(keepalive.everyMs);
  t.mock.timers.tick(keepalive.timeoutMs);
  const other = connect(t, address).subscribe();
  const got = new Map<string, number>();
  other.on("data", ({ event, attempt }: Delivery) => got.set(event.messageId, attempt));
  const started = clock.now();
  await until(async () => {
    await clock.advance(50);
    return got.size >= 3;
  });
  assert.ok(clock.now() - started < 30_000, "That was the time to acknowledge");
  assert.deepEqual([...got].toSorted(), [
    ["a", 2],
    ["b", 1],
    ["c", 1],
  ]);
  assert.equal((await database.stats()).subscriptions, 1);
});

test("a client can send keepalive pings at any rate", async (t) => {
  const { database, address } = await serveDatabase(t);
  const relay = await TcpRelay.to(t, address);
  let answers = 0;
  relay.cutWhen((passing) => {
    if (passing.includes(pingAnswer)) answers++;
    return false;
  });
  const stream = connect(t, relay.address, { "grpc.keepalive_time_ms": 10 }).subscribe();
  const failures: Error[] = [];
  stream.on("error", (error) => failures.push(error));
  stream.resume();
  await until(() => answers >= 50 || failures.length > 0);
  assert.deepEqual(failures, []);
  assert.equal((await database.stats()).subscriptions, 1);
});
