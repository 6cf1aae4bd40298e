/** Tests a listener's exchanges on plain sockets, with raw bytes and with connect(). */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { connect as connectSocket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { status } from "@grpc/grpc-js";
import { memoryEngine } from "../support/memory-engine.ts";
import { until } from "../support/until.ts";
import { connect } from "../../src/client/connect.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { ClientRegistry } from "../../src/protocols/clients.ts";
import { listenGrpc } from "../../src/protocols/grpc/listen.ts";
import type { GrpcListenOptions } from "../../src/protocols/grpc/listen.ts";
import { EnvelopeReader, requestBytesMax } from "../../src/protocols/grpc/envelopes/envelope.ts";
import {
  allocateFrame,
  encodeFrame,
  frameKinds,
  FrameParser,
  socketGreeting,
} from "../../src/protocols/grpc/envelopes/socket-frames.ts";
import type { Frame } from "../../src/protocols/grpc/envelopes/socket-frames.ts";

async function serve(t: TestContext, options: Pick<GrpcListenOptions, "keepalive"> = {}) {
  const clock = new RealClock();
  const { engine } = await memoryEngine(clock);
  const clients = new ClientRegistry(clock);
  const listener = await listenGrpc({ engine, clock, clients, address: "127.0.0.1:0", ...options });
  t.after(() => listener.close().then(() => engine.close()));
  return { listener, clients };
}

/** Sends the greeting and `bytes`, and returns the server's frames when it closes the socket. */
async function framesUntilClose(address: string, bytes: Buffer): Promise<Frame[]> {
  const socket = connectSocket(Number(address.split(":")[1]), "127.0.0.1");
  const parser = new FrameParser(1_000);
  socket.on("data", (chunk) => parser.push(chunk)).write(Buffer.concat([socketGreeting, bytes]));
  await once(socket, "close");
  const frames: Frame[] = [];
  for (let next = parser.next(); next !== undefined; next = parser.next()) frames.push(next);
  return frames;
}

const invalid = [
  ["an unknown kind of frame", Buffer.from("GET")],
  ["a frame that only servers send", encodeFrame(frameKinds.accepted, Buffer.alloc(0))],
  ["an oversized frame", allocateFrame(frameKinds.message, requestBytesMax + 1, 0)],
] as const;
for (const [name, bytes] of invalid) {
  test(`a socket is closed after ${name}`, async (t) => {
    const { listener } = await serve(t);
    const frames = await framesUntilClose(listener.address, bytes);
    assert.deepEqual(frames, [{ kind: frameKinds.accepted, payload: Buffer.alloc(0) }]);
    await until(() => listener.connections() === 0);
  });
}

test("a socket ends with INVALID_ARGUMENT after a malformed message", async (t) => {
  const { listener } = await serve(t);
  const malformed = encodeFrame(frameKinds.message, Buffer.from([0x0a, 100]));
  const last = (await framesUntilClose(listener.address, malformed)).at(-1);
  assert.equal(last?.kind, frameKinds.status);
  assert.equal(new EnvelopeReader(last.payload).next()?.number, status.INVALID_ARGUMENT);
});

test("a socket whose client answers no pings is closed", async (t) => {
  const { listener } = await serve(t, { keepalive: { everyMs: 5, timeoutMs: 5 } });
  const frames = await framesUntilClose(listener.address, Buffer.alloc(0));
  assert.equal(frames.at(-1)?.kind, frameKinds.ping);
});

test("the calls of a socket are listed with its addresses, and can be ended singly", async (t) => {
  const { listener, clients } = await serve(t);
  const db = await connect(listener.address);
  t.after(() => db.close());
  clients.pause.start(3_600_000, false);
  const ended = db.keys.increment("n");
  const kept = db.keys.increment("n");
  await until(() => clients.size === 2);
  const [first] = clients.all;
  assert.equal(first?.localAddress, listener.address);
  assert.match(first.remoteAddress, /^127\.0\.0\.1:\d+$/);
  first.end();
  await assert.rejects(ended, /ended by an operator/);
  clients.pause.end();
  assert.equal(await kept, 1n);
});

test("drain() waits for the calls of a socket, and closes idle and unused sockets", async (t) => {
  const { listener, clients } = await serve(t);
  const open = () => connect(listener.address);
  const [busy, idle, unused] = await Promise.all([open(), open(), open()]);
  t.after(() => Promise.all([busy.close(), idle.close(), unused.close()]));
  await idle.keys.increment("n");
  clients.pause.start(3_600_000, false);
  const counted = busy.keys.increment("n");
  await until(() => clients.size === 1);
  let isDrained = false;
  const drained = listener.drain().then(() => (isDrained = true));
  await until(() => listener.connections() === 1);
  assert.equal(isDrained, false);
  clients.pause.end();
  await drained;
  await listener.close();
  assert.equal(await counted, 2n);
});

test("a socket keeps its process alive during a call, and not when it is idle", async (t) => {
  const { listener } = await serve(t);
  const library = new URL("../../lib/index.js", import.meta.url);
  // "beforeExit" shows that the socket is idle. The call after it must hold the process again.
  const program = `
    const db = await (await import("${library.href}")).connect("${listener.address}");
    await db.keys.increment("n");
    process.once("beforeExit", async () => console.log(String(await db.keys.increment("n"))));`;
  const run = promisify(execFile);
  const { stdout } = await run(process.execPath, ["--input-type=module", "--eval", program]);
  assert.equal(stdout, "2\n");
});
