import assert from "node:assert/strict";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { FakeEncodedEvents } from "../../test/support/fake-encoded-events.ts";
import { openTestShard } from "../../test/support/test-shard.ts";
import { CronosError } from "../base/errors.ts";
import { UserStore } from "../engine/auth/user-store.ts";
import { KeyspaceEventPublisher } from "../engine/keys/keyspace-events.ts";
import { PubSub } from "../engine/keys/pubsub.ts";
import type { Session } from "../engine/sessions/session.ts";
import { RealClock } from "../ports/real-clock.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { readSettings } from "./config/read-settings.ts";
import { buildServerConfig } from "./config/server-config.ts";
import type { ServerConfig } from "./config/server-config.ts";
import { listenerStarters } from "./listeners.ts";
import { Server } from "./server.ts";
import type { RunningListener, ServerEngine, ServerDependencies } from "./server.ts";

const { shard } = await openTestShard();

class FakeEngine implements ServerEngine {
  readonly events = new FakeEncodedEvents();
  readonly encoded = this.events;
  readonly done: string[];
  reason: string | undefined;

  constructor(done: string[]) {
    this.done = done;
  }

  readonly users = new UserStore(shard, new SeededRandom(1));
  readonly pubsub = new PubSub();
  readonly keyspaceEvents = new KeyspaceEventPublisher(this.pubsub);

  openSession(): Session {
    throw new Error("Not used");
  }

  get scripts(): never {
    throw new Error("Not used");
  }

  get documents(): never {
    throw new Error("Not used");
  }

  namespace(): never {
    throw new Error("Not used");
  }

  transactAsync(): never {
    throw new Error("Not used");
  }

  eventsOf(): never {
    throw new Error("Not used");
  }

  isKnownEvent(): never {
    throw new Error("Not used");
  }

  isOpenDelivery(): never {
    throw new Error("Not used");
  }

  atomicEventChange(): never {
    throw new Error("Not used");
  }

  slicedEventCall(): never {
    throw new Error("Not used");
  }

  deferredCommands(): never {
    throw new Error("Not used");
  }

  eventsIn(): never {
    throw new Error("Not used");
  }

  checkEvent(): never {
    throw new Error("Not used");
  }

  changeSettings(): never {
    throw new Error("Not used");
  }

  stats() {
    return this.events.stats();
  }

  notWritable() {
    return this.reason;
  }

  async close() {
    this.done.push("engine closed");
  }
}

function config(flags: Record<string, string>): ServerConfig {
  const names = ["grpc-addr", "http-addr", "resp-addr", "admin-addr"];
  const off = Object.fromEntries(names.map((name) => [name, "off"]));
  return buildServerConfig(readSettings({ flags: { ...off, ...flags }, environment: {} }).values);
}

function fixture(changes: Partial<ServerDependencies> = {}) {
  const done: string[] = [];
  const engine = new FakeEngine(done);
  const logged: string[] = [];
  const log = (_details: object, text: string) => void logged.push(text);
  const deps: ServerDependencies = {
    clock: new RealClock(),
    log: { info: log, warn: log, error: log },
    listeners: listenerStarters,
    openEngine: async () => engine,
    ...changes,
  };
  return { done, engine, logged, parts: deps };
}

function fakeListener(done: string[], close: () => Promise<void> = async () => {}) {
  return async (address: RunningListener["address"]): Promise<RunningListener> => ({
    address: { ...address, port: 7 },
    close: async () => {
      await close();
      done.push("listener closed");
    },
  });
}

test("Server.start() opens the enabled listeners and reports their addresses", async () => {
  const { parts, done } = fixture();
  const server = await Server.start(config({ "http-addr": ":0" }), parts);
  const { http, ...rest } = server.readyLine;
  const off = { grpc: null, resp: null, udp: null, admin: null, mongo: null };
  assert.deepEqual(rest, { ready: true, ...off });
  assert.match(http ?? "", /^127\.0\.0\.1:[1-9]\d*$/);
  const health = await fetch(`http://${http}/health`);
  assert.equal(health.status, 200);
  assert.match(await health.text(), /^OK/);
  const ready = await fetch(`http://${http}/health/ready`);
  assert.deepEqual(await ready.json(), { ready: true });
  const metrics = await fetch(`http://${http}/metrics`);
  assert.match(await metrics.text(), /cronosdb_fire_lag_seconds/);
  await server.stop();
  assert.deepEqual(done, ["engine closed"]);
  await assert.rejects(fetch(`http://${http}/health`));
});

test("Server.start() names the listener whose port is used and closes the others", async () => {
  const taken = createServer();
  await new Promise<void>((resolve) => taken.listen(0, "127.0.0.1", resolve));
  const { port } = taken.address() as AddressInfo;
  const { parts, done } = fixture();
  const wanted = config({ "http-addr": ":0", "admin-addr": `:${port}` });
  await assert.rejects(Server.start(wanted, parts), {
    code: "UNAVAILABLE",
    message: `Cannot listen on --admin-addr 127.0.0.1:${port}: another process uses this port`,
  });
  assert.deepEqual(done, ["engine closed"]);
  taken.close();
});

test("Server.start() rejects with the engine's error if the database does not open", async () => {
  const locked = new CronosError("LOCKED", "Data directory ./data is in use");
  const { parts } = fixture({ openEngine: () => Promise.reject(locked) });
  await assert.rejects(Server.start(config({}), parts), locked);
});

test("readiness follows the server's state and the engine's", async () => {
  const { parts, engine } = fixture();
  const server = await Server.start(config({ "http-addr": ":0" }), parts);
  engine.reason = "Disk is full";
  const response = await fetch(`http://${server.readyLine.http}/health/ready`);
  assert.equal(response.status, 503);
  assert.deepEqual(await response.json(), { ready: false, reason: "Disk is full" });
  await server.stop();
});

test("stop() finishes the requests in progress, then closes the engine, once", async () => {
  const { parts, done } = fixture();
  let answer = (): void => {};
  const answered = new Promise<void>((resolve) => (answer = resolve));
  const grpc = fakeListener(done, () => answered);
  const server = await Server.start(config({ "grpc-addr": ":0" }), {
    ...parts,
    listeners: { ...listenerStarters, grpc },
  });
  assert.equal(server.readyLine.grpc, "127.0.0.1:7");
  const stopped = Promise.all([server.stop(), server.stop()]);
  await turn();
  assert.deepEqual(done, []);
  answer();
  await stopped;
  assert.deepEqual(done, ["listener closed", "engine closed"]);
});

test("stop() ends subscriptions with a last message", async () => {
  const { parts } = fixture();
  const server = await Server.start(config({ "http-addr": ":0" }), parts);
  const response = await fetch(`http://${server.readyLine.http}/api/v1/topics/t/subscribe`);
  assert.equal(response.headers.get("content-type"), "text/event-stream");
  await server.stop();
  assert.match(await response.text(), /event: end\ndata: \{\}\n\n$/);
});
