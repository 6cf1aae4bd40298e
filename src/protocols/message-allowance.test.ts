import assert from "node:assert/strict";
import { once } from "node:events";
import { Writable } from "node:stream";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { schedulerOf } from "../ports/scheduler.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { ConnectionAllowance } from "./connection-allowance.ts";
import { MessageAllowance } from "./message-allowance.ts";

const MiB = 2 ** 20;

/** Returns an allowance of 16 MiB, and the log of what it does to its clients. */
function smallAllowance() {
  const clock = new SimulatedClock();
  const gauge = { budgetBytes: 256 * MiB, isHigh: false, isExhausted: false };
  const allowance = new MessageAllowance(clock, gauge);
  const log: string[] = [];
  const client = (name: string) => ({
    resume: () => void log.push(name),
    disconnect: () => void log.push(`disconnect ${name}`),
  });
  const send = (name: string, mebibytes: number) => {
    const request = allowance.begin(client(name));
    request.receive(mebibytes * MiB);
    return request;
  };
  return { clock, gauge, allowance, log, client, send };
}

test("MessageAllowance reads one request of any size, and the others in order", async () => {
  const { clock, allowance, log, send } = smallAllowance();
  const all = [send("a", 48), send("b", 9), send("c", 9), send("d", 1), send("e", 1)];
  assert.deepEqual(
    all.map(({ isWaiting }) => isWaiting),
    [false, true, true, true, true],
  );
  all[0]?.release();
  all[0]?.release();
  await clock.advance(1);
  assert.deepEqual(log, ["b"]);
  all[3]?.release();
  all[1]?.release();
  await clock.advance(1);
  assert.deepEqual([log, allowance.bytes], [["b", "c", "e"], 10 * MiB]);
});

test("MessageAllowance is not blocked by a stalled, slow or blocked request", async () => {
  for (const [kind, waitMs] of [
    ["stalled", 500],
    ["slow", 2_000],
    ["blocked", 2_000],
  ] as const) {
    const { clock, log, send } = smallAllowance();
    const first = send("first", 20);
    if (kind === "blocked") first.complete();
    send("second", 1);
    let waitedMs = 0;
    for (; log.length === 0 && waitedMs < 60_000; waitedMs += 100) {
      if (kind === "slow") assert.ok(first.receive(20 * MiB + waitedMs));
      await clock.advance(100);
    }
    assert.deepEqual([log, waitedMs], [["second"], waitMs], kind);
    assert.ok(first.receive(30 * MiB), "it is still read");
  }
});

test("MessageAllowance disconnects stalled clients only to save the process", async () => {
  const { clock, gauge, allowance, log, client, send } = smallAllowance();
  send("running", 1).complete();
  send("sender", 20);
  allowance.setUnread(client("reader"), 4 * MiB);
  await clock.advance(6_000);
  assert.deepEqual(log, []);
  gauge.isExhausted = true;
  await clock.advance(500);
  assert.deepEqual(log, ["disconnect sender", "disconnect reader"]);
});

test("ConnectionAllowance buffers fewer replies, unless the client is still sending", () => {
  const { allowance, client } = smallAllowance();
  let isBackedUp = false;
  const connection = new ConnectionAllowance(allowance, {
    ...client("a"),
    isBackedUp: () => isBackedUp,
  });
  assert.equal(connection.mustRead(MiB), false);
  connection.setUnread(20 * MiB);
  assert.equal(connection.mustRead(MiB), true);
  assert.equal(connection.mustRead(1_000), false);
  isBackedUp = true;
  assert.equal(connection.mustRead(MiB), false);
  connection.receive(MiB);
  connection.close();
  assert.equal(allowance.bytes, 0);
});

test("MessageAllowance holds requests while unread replies may exhaust the memory", async () => {
  const { clock, gauge, allowance, log, client } = smallAllowance();
  Object.assign(gauge, { wouldExhaust: () => allowance.bytes >= 40 * MiB });
  const request = (name: string) => {
    const work = { client: name, describe: () => ({ operation: name }) };
    void Promise.resolve(schedulerOf(clock).admit(work)).then(() => log.push(name));
  };
  const [reading, stalled] = [client("reading"), client("stalled")];
  allowance.setUnread(reading, 20 * MiB);
  request("first");
  allowance.setUnread(stalled, 20 * MiB);
  request("second");
  await clock.advance(400);
  assert.deepEqual(log, ["first"]);
  allowance.setUnread(reading, 0);
  await clock.advance(5000);
  assert.deepEqual(log, ["first", "second"]);
  allowance.setUnread(reading, 20 * MiB);
  request("third");
  allowance.onDisconnect = (message) => log.push(message);
  await clock.advance(500);
  assert.match(
    log.slice(2).join(),
    /^disconnect stalled,Memory is about to run out: disconnected 1 /,
  );
  allowance.setUnread(stalled, 0);
  await clock.advance(1);
  assert.equal(log.at(-1), "third");
});

test("MessageAllowance disconnects waiting senders only if they still take memory", async () => {
  const { clock, gauge, allowance, log, client, send } = smallAllowance();
  send("first", 48);
  for (const name of "abcd")
    allowance.begin({ ...client(name), growsWhileWaiting: true }).receive(MiB);
  send("paused", 1);
  gauge.isExhausted = true;
  await clock.advance(500);
  assert.deepEqual(log, ["disconnect c", "disconnect d"]);
});

test("MessageAllowance gives the pass to the request with the oldest place", async () => {
  const { clock, allowance, log, client, send } = smallAllowance();
  const first = send("first", 1);
  first.release();
  const passed = send("passed", 20);
  send("newer", 20);
  assert.equal(allowance.mustUrgentWait, false);
  allowance.begin(client("second of the first"), first.place).receive(20 * MiB);
  assert.equal(allowance.mustUrgentWait, true);
  passed.release();
  await clock.advance(1);
  assert.deepEqual(log, ["second of the first"]);
});

test("MessageAllowance keeps a client that reads one large reply slowly", async () => {
  const { clock, gauge, allowance, log, client } = smallAllowance();
  Object.assign(gauge, { isExhausted: true, wouldExhaust: () => true });
  const sentBytes = () => Math.floor(clock.monotonic() / 3_000) * MiB;
  allowance.setUnread({ ...client("slow"), sentBytes }, 20 * MiB);
  await clock.advance(20_000);
  assert.deepEqual(log, []);
  allowance.setUnread({ ...client("stalled"), sentBytes: () => MiB }, 20 * MiB);
  await clock.advance(5_500);
  assert.deepEqual(log, ["disconnect stalled"]);
});

/** Returns an allowance with a share of 64 MiB for replies, and logs the reads that it resumes. */
function replyAllowance() {
  const fixture = smallAllowance();
  const read = (name: string, mebibytes: number) => {
    const reservation = fixture.allowance.reserveReply(mebibytes * MiB);
    void reservation?.ready.then(() => fixture.log.push(name));
    return reservation;
  };
  return { ...fixture, read };
}

test("MessageAllowance resumes as many reads as fit in the share of replies", async () => {
  const { clock, allowance, log, client, read } = replyAllowance();
  assert.equal(read("larger than the share", 100), undefined);
  const reader = client("reader");
  allowance.setUnread(reader, 60 * MiB);
  const [first] = ["a", "b", "c"].map((name) => read(name, 30));
  assert.equal(read("fits", 4), undefined);
  await clock.advance(1_000);
  assert.deepEqual(log, []);
  allowance.setUnread(reader, 0);
  await clock.advance(1_000);
  assert.deepEqual(log, ["a", "b"]);
  first?.release();
  await clock.advance(1);
  assert.deepEqual(log, ["a", "b", "c"]);
});

test("no client blocks large replies forever, and none is disconnected for the budget", async () => {
  for (const [isReading, resumed] of [
    [false, ["a", "b"]],
    [true, ["a"]],
  ] as const) {
    const { clock, allowance, log, client, read } = replyAllowance();
    const sentBytes = () => (isReading ? clock.monotonic() : 0);
    allowance.setUnread({ ...client("reader"), sentBytes }, 100 * MiB);
    for (const name of "ab") read(name, 10);
    await clock.advance(4_500);
    assert.deepEqual(log, []);
    await clock.advance(1_500);
    assert.deepEqual(log, resumed);
    await clock.advance(60_000);
    assert.deepEqual(log, ["a", "b"]);
  }
});

test("MessageAllowance reads large requests for one slice of a turn, and resumes a few in each", async (t) => {
  const { clock, log, client, allowance } = smallAllowance();
  let now = 0;
  t.mock.method(clock, "monotonic", () => now);
  const names = Array.from({ length: 30 }, (_, number) => `${number}`);
  const read = names.filter((name) => {
    now += 1;
    return allowance.begin(client(name)).receive(MiB / 2);
  });
  assert.deepEqual(read, names.slice(0, 4));
  await nextTurn();
  assert.deepEqual(log, names.slice(4, 20));
  await nextTurn();
  assert.deepEqual(log, names.slice(4));
});

test("a forwarded request is released if the connection to the leader breaks", async () => {
  const { allowance, client } = smallAllowance();
  const connection = new ConnectionAllowance(allowance, {
    ...client("a"),
    isBackedUp: () => false,
  });
  const leader = new Writable({ write() {} });
  connection.receive(MiB);
  connection.start();
  connection.forward(leader, Buffer.alloc(MiB));
  connection.close();
  assert.equal(allowance.bytes, MiB);
  await once(leader.destroy(), "close");
  assert.equal(allowance.bytes, 0);
});
