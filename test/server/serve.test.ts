/** Tests `cronosdb serve` as a real process with a directory, ports and signals. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { runCommand, ServerProcess } from "../support/server-process.ts";
import { until } from "../support/until.ts";

const folder = mkdtempSync(join(tmpdir(), "cronosdb-serve-"));
after(() => rmSync(folder, { recursive: true, force: true }));
let directories = 0;

function newDirectory(): string {
  return join(folder, `data-${directories++}`);
}

async function publish(
  server: ServerProcess,
  id: string,
  delayMs: number,
  payload = `payload of ${id}`,
): Promise<void> {
  const response = await fetch(server.url("/api/v1/topics/orders/events"), {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ id, delayMs, payload }),
  });
  assert.equal(response.status, 201, await response.text());
}

async function command(server: ServerProcess, ...words: readonly string[]): Promise<void> {
  const response = await fetch(server.url("/api/v1/command"), {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ command: words }),
  });
  assert.equal(response.status, 200, await response.text());
}

interface Delivery {
  readonly id: string;
  readonly deliveryId: string;
  readonly attempt: number;
  readonly at: number;
}

/** Yields the deliveries of a subscription as they arrive. */
async function* deliveries(server: ServerProcess, query: string): AsyncGenerator<Delivery> {
  const response = await fetch(server.url(`/api/v1/topics/orders/subscribe?${query}`));
  assert.equal(response.status, 200);
  let rest = "";
  assert.ok(response.body !== null);
  for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) {
    const messages = (rest + chunk).split("\n\n");
    rest = messages.pop() ?? "";
    for (const message of messages) {
      const data = /^event: delivery\n.*\ndata: (.*)$/.exec(message)?.[1];
      if (data !== undefined) yield JSON.parse(data) as Delivery;
    }
  }
}

/** Receives and acknowledges `count` deliveries, then disconnects. */
async function take(server: ServerProcess, count: number): Promise<Delivery[]> {
  const taken: Delivery[] = [];
  for await (const delivery of deliveries(server, "group=g")) {
    await acknowledge(server, delivery);
    taken.push(delivery);
    if (taken.length === count) break;
  }
  return taken;
}

async function acknowledge(server: ServerProcess, { deliveryId }: Delivery): Promise<void> {
  const path = `/api/v1/deliveries/${encodeURIComponent(deliveryId)}/ack`;
  const response = await fetch(server.url(path), { method: "POST" });
  assert.equal(response.status, 200, await response.text());
}

test("serve publishes, delivers on time, acknowledges, and exits with 0 on SIGTERM", async () => {
  const server = await ServerProcess.start(newDirectory());
  const health = await fetch(server.url("/health"));
  assert.match(await health.text(), /^OK/);
  await publish(server, "a", 150);
  const dueBy = Date.now() + 150;
  const taken = { at: 0 };
  const taking = take(server, 1).finally(() => (taken.at = Date.now()));
  await until(() => Date.now() > dueBy);
  // Lateness is counted in writes, which a slow machine or disk delays as much as the event.
  for (let writes = 0; taken.at === 0; writes++) {
    assert.ok(writes < 200, `Not delivered after ${writes} later writes`);
    await command(server, "SET", "k", "v");
  }
  const [delivery] = await taking;
  assert.ok(delivery !== undefined);
  assert.equal(delivery.id, "a");
  assert.equal(delivery.attempt, 1);
  assert.ok(taken.at >= delivery.at, "Delivered early");
  const metrics = await (await fetch(server.url("/metrics"))).text();
  assert.match(metrics, /^cronosdb_events_published_total 1$/m);
  assert.match(metrics, /^cronosdb_events_acknowledged_total 1$/m);
  const { code, stdout, stderr } = await server.stop();
  assert.equal(code, 0, stderr);
  assert.equal(stdout.trim().split("\n").length, 1, stdout);
});

test("serve keeps what was acknowledged through SIGTERM and kill -9", async () => {
  const directory = newDirectory();
  let server = await ServerProcess.start(directory);
  await publish(server, "acked", 0);
  await take(server, 1);
  await publish(server, "pending", 1_500);
  assert.equal((await server.stop()).code, 0);
  server = await ServerProcess.start(directory);
  await publish(server, "later", 1_600);
  assert.equal((await server.stop("SIGKILL")).signal, "SIGKILL");
  server = await ServerProcess.start(directory);
  const seen = await take(server, 2);
  // The events are in different partitions, so on a slow machine they can arrive in any order.
  assert.deepEqual(seen.map(({ id }) => id).toSorted(), ["later", "pending"]);
  await server.stop();
});

test("serve refuses a directory or port that is in use with one line and status 3", async () => {
  const directory = newDirectory();
  const server = await ServerProcess.start(directory);
  const http = server.ready.http ?? "";
  const noResp = ["--resp-addr", "off"];
  const off = [...noResp, "--grpc-addr", "off", "--http-addr"];
  const locked = await runCommand(["serve", "--data-dir", directory, ...off, ":0"]);
  assert.equal(locked.code, 3, locked.stderr);
  assert.match(locked.stderr, /^cronosdb: .*\n$/);
  const used = await runCommand(["serve", "--data-dir", newDirectory(), ...off, http]);
  assert.equal(used.code, 3, used.stderr);
  const text = `Cannot listen on --http-addr ${http}: another process uses this port`;
  assert.equal(used.stderr.split("\n").at(-2), `cronosdb: ${text}`);
  const taken = [...noResp, "--http-addr", "off", "--grpc-addr", server.ready.grpc ?? ""];
  const usedGrpc = await runCommand(["serve", "--data-dir", newDirectory(), ...taken]);
  assert.equal(usedGrpc.code, 3, usedGrpc.stderr);
  assert.match(usedGrpc.stderr, /^cronosdb: Cannot listen on --grpc-addr .*: another process/m);
  await server.stop();
});

const allOff = ["--grpc-addr", "off", "--http-addr", "off", "--resp-addr", "off"];

test("serve refuses wrong settings with one line and status 2", async () => {
  const file = join(folder, "wrong.json");
  writeFileSync(file, '{"data-dri": "x"}');
  const cases = [
    [["serve", "--tick-ms", "0"], {}, /^cronosdb: Invalid --tick-ms "0": expected a duration/],
    [["serve"], { CRONOS_FSYNC_MODE: "no" }, /^cronosdb: Invalid CRONOS_FSYNC_MODE "no"/],
    [["serve", "--config", file], {}, /Unknown setting "data-dri" .* did you mean "data-dir"\?/],
    [["serve", "--http-addr", "0.0.0.0:0"], {}, /--insecure/],
    [["serve", "--data-dri", "x"], {}, /did you mean --data-dir\?/],
    [["sevre"], {}, /^cronosdb: Unknown command sevre: did you mean serve\?\n$/],
    [["serve", "--data-dir", file], {}, /^cronosdb: Cannot keep data in .*json: it is a file\n$/],
    [["serve", "--auth-enabled=maybe"], {}, /Invalid --auth-enabled "maybe": expected true or f/],
    [["serve", ...allOff], {}, /^cronosdb: Every address is off/],
  ] as const;
  for (const [args, environment, text] of cases) {
    const { code, stdout, stderr } = await runCommand(args, environment);
    assert.equal(code, 2, stderr);
    assert.equal(stdout, "");
    assert.match(stderr, text);
  }
});

test("inspect exits with 0 for intact data, 1 for corrupt data and 3 while serve runs", async () => {
  const directory = newDirectory();
  const server = await ServerProcess.start(directory);
  await publish(server, "a", 3_600_000);
  const running = await runCommand(["inspect", directory]);
  assert.equal(running.code, 3, running.stderr);
  await server.stop();
  const sound = await runCommand(["inspect", directory]);
  assert.equal(sound.code, 0, sound.stdout);
  assert.match(sound.stdout, /Every checksum is correct\n$/);
  const records = join(directory, "records");
  const segment = readdirSync(records).find((name) => name.endsWith(".segment")) ?? "";
  const file = join(records, segment);
  const bytes = readFileSync(file);
  const at = bytes.indexOf("payload of a");
  assert.ok(at > 0);
  bytes[at] = 0;
  writeFileSync(file, bytes);
  const damaged = await runCommand(["inspect", directory, "--json"]);
  assert.equal(damaged.code, 1, damaged.stdout);
  const report = JSON.parse(damaged.stdout);
  assert.equal(report.isSound, false);
  assert.match(report.faults.join(), /is corrupt at offset \d+/);
  const missing = await runCommand(["inspect", newDirectory()]);
  assert.equal(missing.code, 2);
  assert.match(missing.stderr, /^cronosdb: Cannot inspect .*: No database in .*\n$/);
});

test("serve accepts boolean flags with or without a value, and reloads on SIGHUP", async () => {
  const file = join(folder, "reloaded.json");
  writeFileSync(file, '{"log-level": "warn"}');
  const switches = ["--auth-enabled=true", "--insecure", "--config", file];
  const server = await ServerProcess.start(newDirectory(), switches);
  assert.equal((await fetch(server.url("/query?q=SHOW+DATABASES"))).status, 403);
  const reload = async (content: string, logged: string): Promise<void> => {
    writeFileSync(file, content);
    const seen = server.logged(logged);
    server.signal("SIGHUP");
    await seen;
  };
  await reload('{"log-level": ', `No setting was changed: Configuration ${file}`);
  await reload('{"log-level": "info", "tick-ms": 5}', "only with a restart: tick-ms");
  const { code, stderr } = await server.stop();
  assert.equal(code, 0);
  assert.match(stderr, /"msg":"Stopping"/);
  assert.doesNotMatch(stderr, /"msg":"Ready"/);
});

test("serve logs readable text on a terminal, and exits cleanly when the terminal closes", async () => {
  const program = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));
  const words = [process.execPath, program, "serve", "--data-dir", newDirectory(), ...allOff];
  const line = `echo $$; exec ${words.join(" ")} --udp-addr :0`;
  const terminal = spawn("script", ["-qec", line, "/dev/null"]);
  let seen = "";
  for await (const chunk of terminal.stdout) {
    seen += String(chunk);
    const [pid] = /^\d+(?=\r\n(?:.*\r\n)*\{"ready":true,.*\}\r\n$)/.exec(seen) ?? [];
    if (pid !== undefined) process.kill(Number(pid), "SIGHUP");
  }
  const [stopping, stopped] = seen.split("\r\n").slice(-3);
  assert.match(stopping ?? "", /^\d{4}-\d\d-\d\dT\S+Z {2}INFO {3}Stopping {2}signal=SIGHUP$/);
  assert.match(stopped ?? "", / INFO {3}Stopped: everything that was acknowledged is on disk$/);
  assert.equal(seen.match(/127\.0\.0\.1:|"udp"/g)?.length, 2, seen);
});

test("serve and inspect detect a truncated log, and repair recovers it", async () => {
  const directory = newDirectory();
  const first = await ServerProcess.start(directory, ["--segment-size", "1MB"]);
  const long = "x".repeat(300_000);
  for (let n = 0; n < 5; n++) await publish(first, `e${n}`, 3_600_000, long);
  await first.stop("SIGKILL");
  const records = join(directory, "records");
  const segments = readdirSync(records).filter((name) => name !== "end");
  assert.ok(segments.length > 1);
  rmSync(join(records, segments.at(-1) ?? ""));
  const inspected = await runCommand(["inspect", directory]);
  assert.equal(inspected.code, 1);
  assert.match(inspected.stdout, /FAULT Log ends at record \d+, in .* had records up to \d+\n/);
  const refused = await runCommand(["serve", "--data-dir", directory]);
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /^cronosdb: Log ends at record \d+, .*`cronosdb repair`\n$/);
  const told = await runCommand(["repair", directory]);
  assert.equal(told.code, 1);
  assert.match(told.stdout, /^WOULD BE LOST Records \d+ to \d+: Log ends/);
  const repaired = await runCommand(["repair", directory, "--yes"]);
  assert.equal(repaired.code, 0, repaired.stderr);
  const second = await ServerProcess.start(directory);
  const { stderr } = await second.stop();
  assert.match(stderr, /Log ends at record \d+: \d+ records were not in the store/);
});

test("a second signal ends serve at once", async () => {
  const server = await ServerProcess.start(newDirectory());
  // A request whose body never arrives stalls the graceful shutdown.
  const [host = "", port = ""] = (server.ready.http ?? "").split(":");
  const socket = connect(Number(port), host);
  socket.on("error", () => {});
  socket.write("POST /api/v1/retention HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n");
  await once(socket, "connect");
  await fetch(server.url("/health"));
  server.signal("SIGINT");
  await server.logged("Stopping");
  const { code, stderr } = await server.stop("SIGTERM");
  assert.equal(code, 143, stderr);
  socket.destroy();
});

test("cronosdb --version prints the package's version", async () => {
  const { code, stdout } = await runCommand(["--version"]);
  assert.equal(code, 0);
  assert.match(stdout, /^\d+\.\d+\.\d+\n$/);
});
