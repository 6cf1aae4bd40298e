/** Tests TLS and plain-text connections to a real server with common client programs. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { Agent, get } from "node:https";
import { dirname, join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { status } from "@grpc/grpc-js";
import { InfluxDB } from "influx";
import { createClient } from "redis";
import { connect } from "../../src/client/connect.ts";
import { CertificateAuthority, writePemFiles } from "../support/certificates.ts";
import { GrpcCaller } from "../support/grpc-caller.ts";
import { requireServer } from "../support/real-server.ts";
import { RespConnection } from "../support/resp-connection.ts";
import { runCommand, ServerProcess } from "../support/server-process.ts";

const authority = new CertificateAuthority();
const { cert: ca } = authority;

interface Served {
  readonly server: ServerProcess;
  readonly files: Readonly<Record<"cert" | "key" | "ca", string>>;
}

/** With "--tls-ca" among the flags, clients need a certificate. */
async function serve(t: TestContext, flags: readonly string[] = []): Promise<Served> {
  const files = writePemFiles(t, { ...authority.issue(), ca });
  const tls = ["--tls-cert", files.cert, "--tls-key", files.key];
  const more = flags.flatMap((flag) => (flag === "--tls-ca" ? [flag, files.ca] : [flag]));
  const directory = join(dirname(files.cert), "data");
  const server = await ServerProcess.start(directory, [...tls, ...more]);
  t.after(() => server.stop());
  return { server, files };
}

function portOf(address: string | null): number {
  return Number(address?.split(":").at(-1));
}

interface Answer {
  readonly status: number | undefined;
  readonly body: string;
}

async function getHttps(server: ServerProcess, path: string, options = {}): Promise<Answer> {
  const url = server.url(path).replace("http:", "https:");
  const [response] = await once(get(url, { ca, ...options }), "response");
  let body = "";
  for await (const chunk of response) body += String(chunk);
  return { status: response.statusCode, body };
}

/** Runs a program and returns its output. */
async function run(program: string, args: readonly string[]): Promise<string> {
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk: Buffer) => (printed += String(chunk)));
  }
  await once(child, "close");
  return printed.trimEnd();
}

type Ask = (served: Served, t: TestContext) => Promise<unknown>;

async function redisOver(url: string, socket: object): Promise<unknown> {
  const client = await createClient({ url, socket }).connect();
  const answer = await client.ping();
  client.destroy();
  return answer;
}

/** Clients that each send one request, paired with the expected response. */
const clients: Readonly<Record<string, readonly [Ask, unknown]>> = {
  "fetch without TLS": [async ({ server }) => (await fetch(server.url("/health"))).status, 200],
  "https of Node": [async ({ server }) => (await getHttps(server, "/health")).status, 200],
  "curl with https": [
    ({ server, files }) => {
      const url = server.url("/ping").replace("http:", "https:");
      return run("curl", ["-s", "--cacert", files.ca, "-w", "%{http_code}", url]);
    },
    "204",
  ],
  "influx over https": [
    async ({ server }) => {
      const port = portOf(server.ready.http);
      const hosts = [{ host: "localhost", port, protocol: "https" as const, options: { ca } }];
      const influx = new InfluxDB({ hosts, database: "db" });
      await influx.createDatabase("db");
      await influx.writePoints([{ measurement: "m", fields: { v: 1 } }]);
      return (await influx.query<{ v: number }>("SELECT v FROM m"))[0]?.v;
    },
    1,
  ],
  "the end of the certificate in the metrics": [
    async ({ server, files }) => {
      const { body } = await getHttps(server, "/metrics");
      const [, seconds] = /^cronosdb_tls_certificate_expiry_\w+ (\d+)$/m.exec(body) ?? [];
      const { validTo } = new X509Certificate(readFileSync(files.cert));
      return Number(seconds) * 1_000 - Date.parse(validTo);
    },
    0,
  ],
  "gRPC without TLS": [
    async ({ server }) => {
      const caller = new GrpcCaller(server.ready.grpc ?? "");
      const answer = await caller.call("TopicService", "ListTopics").finally(() => caller.close());
      return answer["topics"];
    },
    [],
  ],
  "connect() with TLS": [
    async ({ server }) => {
      const database = await connect(`localhost:${portOf(server.ready.grpc)}`, { tls: { ca } });
      await database.keys.set("a", "1");
      const value = await database.keys.get("a");
      await database.close();
      return value?.toString();
    },
    "1",
  ],
  "node-redis with TLS": [
    ({ server }) => redisOver(`rediss://localhost:${portOf(server.ready.resp)}`, { ca }),
    "PONG",
  ],
  "redis-cli --tls": [
    async ({ server, files }, t) => {
      const program = requireServer(t, "redis-cli");
      const port = String(portOf(server.ready.resp));
      const args = ["-h", "localhost", "-p", port, "--tls", "--cacert", files.ca, "PING"];
      return program === undefined ? "PONG" : run(program, args);
    },
    "PONG",
  ],
};

test("a server with a certificate accepts TLS and, except for RESP, plain text", async (t) => {
  const served = await serve(t);
  for (const [name, [ask, answer]] of Object.entries(clients)) {
    assert.deepEqual(await ask(served, t), answer, name);
  }
  const connection = await RespConnection.open(portOf(served.server.ready.resp));
  connection.ask("PING");
  assert.match(await connection.line(), /^-ERR This port accepts TLS only/);
  await connection.expectEnd();
});

test("with --tls-only HTTP and gRPC refuse plain text, and say so", async (t) => {
  const { server, files } = await serve(t, ["--tls-only"]);
  const headers = { "content-type": "application/json" };
  const body = "x".repeat(1_000_000);
  const response = await fetch(server.url("/api/v1/topics"), { method: "POST", headers, body });
  assert.equal(response.status, 400);
  assert.match(await response.text(), /accepts HTTPS only \(--tls-only\)/);
  const caller = new GrpcCaller(server.ready.grpc ?? "");
  const details = "This port accepts TLS only (--tls-only): connect with TLS";
  const call = caller.call("TopicService", "ListTopics");
  await assert.rejects(call, { code: status.FAILED_PRECONDITION, details });
  caller.close();
  const database = await connect(server.ready.grpc ?? "");
  await assert.rejects(database.keys.get("a"), { code: "INVALID_ARGUMENT", message: details });
  const deliveries = database.events.subscribe({ topic: "t" })[Symbol.asyncIterator]();
  await assert.rejects(deliveries.next(), { code: "INVALID_ARGUMENT", message: details });
  await database.close();
  for (const [name, [ask, answer]] of Object.entries(clients)) {
    if (!name.includes("without")) assert.deepEqual(await ask({ server, files }, t), answer, name);
  }
});

/** Reports whether a client with these certificates gets a response. */
function isAnswered(address: string | null, given: object): Promise<boolean> {
  const port = portOf(address);
  const host = "localhost";
  const ALPNProtocols = ["h2", "http/1.1"];
  const socket = connectTls({ port, host, ca, ALPNProtocols, ...given });
  // This is not a complete request in any protocol, but every listener responds to it.
  socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  return new Promise((resolve) => {
    socket.on("data", () => resolve(true));
    // In TLS 1.3 a client is refused only after the handshake.
    socket.on("error", () => resolve(false)).on("close", () => resolve(false));
  }).finally(() => socket.destroy()) as Promise<boolean>;
}

test("with --tls-ca clients need a certificate on every port that speaks TLS", async (t) => {
  const { server } = await serve(t, ["--tls-ca", "--admin-addr", ":0"]);
  const stranger = new CertificateAuthority("Somebody else").issue();
  assert.equal((await fetch(server.url("/health"))).status, 200);
  for (const name of ["http", "grpc", "resp", "admin"] as const) {
    const address = server.ready[name];
    assert.equal(await isAnswered(address, authority.issue()), true, name);
    assert.equal(await isAnswered(address, {}), false, name);
    assert.equal(await isAnswered(address, stranger), false, name);
  }
});

/** Subscribes over HTTPS, and reports the last line or the error once the stream ends. */
async function subscribe(server: ServerProcess, topic: string) {
  const url = server.url(`/api/v1/topics/${topic}/subscribe`).replace("http:", "https:");
  const [response] = await once(get(url, { ca, agent: false }), "response");
  let last = "";
  response.on("data", (chunk: Buffer) => (last = String(chunk).trimEnd()));
  const ended = new Promise<string>((resolve) => {
    response.on("end", () => resolve(last)).on("error", (error: Error) => resolve(error.message));
  });
  return { ended };
}

test("clients over TLS are listed, and ended one by one or with the server", async (t) => {
  const { server } = await serve(t);
  const first = await subscribe(server, "first");
  const second = await subscribe(server, "second");
  const url = `rediss://localhost:${portOf(server.ready.resp)}`;
  const admin = await createClient({ url, socket: { tls: true, ca } }).connect();
  admin.on("error", () => {});
  const list = String(await admin.sendCommand(["CLIENT", "LIST"]));
  const [, id = ""] = /^id=(\d+) addr=127\.0\.0\.1:\d+ .* topics=first /m.exec(list) ?? [];
  assert.match(list, / topics=second /);
  assert.equal(await admin.sendCommand(["CLIENT", "KILL", "ID", id]), 1);
  assert.equal(await first.ended, "aborted");
  assert.equal((await server.stop()).code, 0);
  assert.equal(await second.ended, "event: end\ndata: {}");
  admin.destroy();
});

test("a renewed certificate applies to new connections and keeps open ones alive", async (t) => {
  const server = await renewable(t);
  const agent = new Agent({ keepAlive: true, maxSockets: 1, ca });
  const seen = async (): Promise<string> => {
    const socket = connectTls({ port: portOf(server.process.ready.http), host: "localhost", ca });
    await once(socket, "secureConnect");
    const { valid_to: validTo } = socket.getPeerCertificate();
    socket.destroy();
    return validTo;
  };
  const before = await seen();
  assert.equal((await getHttps(server.process, "/health", { agent })).status, 200);

  const refused = server.process.logged("No setting was changed: Invalid tls-key");
  server.replace({ ...authority.issue(), key: "half" });
  server.process.signal("SIGHUP");
  await refused;
  assert.equal(await seen(), before);

  const renewed = server.process.logged("The certificate was reloaded");
  server.replace(authority.issue({ to: Date.now() + 90 * 86_400_000 }));
  server.process.signal("SIGHUP");
  await renewed;
  assert.notEqual(await seen(), before);
  assert.equal((await getHttps(server.process, "/health", { agent })).status, 200);
  agent.destroy();
});

/** Starts a server whose certificate directory is a symbolic link, as in Kubernetes. */
async function renewable(t: TestContext) {
  const { start } = writePemFiles(t, { start: "" });
  const directory = dirname(start);
  const link = join(directory, "current");
  let versions = 0;
  const replace = (files: { readonly cert: string; readonly key: string }): void => {
    const version = join(directory, `version-${++versions}`);
    mkdirSync(version);
    for (const name of ["cert", "key"] as const) writeFileSync(join(version, name), files[name]);
    symlinkSync(version, `${link}-new`);
    renameSync(`${link}-new`, link);
  };
  replace(authority.issue());
  const flags = ["--tls-cert", join(link, "cert"), "--tls-key", join(link, "key")];
  const process = await ServerProcess.start(join(directory, "data"), flags);
  t.after(() => process.stop());
  return { process, replace };
}

test("clients without the right certificate are refused, and logged with a reason", async (t) => {
  const strange = new CertificateAuthority().issue();
  const cases = [
    [{}, /from 127\.0\.0\.1:\d+ refused: peer did not return a certificate/],
    [strange, /from 127\.0\.0\.1:\d+ refused: certificate refused: \w+/],
  ] as const;
  for (const [own, expected] of cases) {
    const files = writePemFiles(t, { ...authority.issue(), ca });
    const flags = ["--tls-cert", files.cert, "--tls-key", files.key, "--tls-ca", files.ca];
    const server = await ServerProcess.start(join(dirname(files.cert), "data"), flags);
    const logged = server.logged("TLS connection from ");
    const port = portOf(server.ready.resp);
    const socket = connectTls({ port, host: "127.0.0.1", servername: "localhost", ca, ...own });
    socket.on("error", () => {});
    await logged;
    socket.destroy();
    assert.match((await server.stop()).stderr, expected);
  }
});

test("unusable certificate files fail the startup with status 2", async (t) => {
  const files = writePemFiles(t, { ...authority.issue(), other: authority.issue().key });
  const directory = join(dirname(files.cert), "data");
  const start = (cert: string, key: string) => {
    return runCommand(["serve", "--data-dir", directory, "--tls-cert", cert, "--tls-key", key]);
  };
  const missing = await start("/nowhere/cert.pem", files.key);
  const text = 'cronosdb: Invalid tls-cert "/nowhere/cert.pem": there is no such file\n';
  assert.deepEqual([missing.code, missing.stderr], [2, text]);
  const mismatched = await start(files.cert, files.other);
  assert.equal(mismatched.code, 2);
  assert.match(mismatched.stderr, /^cronosdb: Invalid tls-key ".*": it is not the key of .*\n$/);
  assert.throws(() => readFileSync(directory), { code: "ENOENT" });
});
