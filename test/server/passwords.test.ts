/** Tests passwords at startup and over each protocol, and resetting a lost password. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { createClient } from "redis";
import { connect } from "../../src/index.ts";
import { RespConnection } from "../support/resp-connection.ts";
import { runCommand, ServerProcess } from "../support/server-process.ts";

const folder = mkdtempSync(join(tmpdir(), "cronosdb-passwords-"));
const servers: ServerProcess[] = [];
after(() => {
  // Kill any servers that failed tests left running.
  for (const server of servers) server.signal("SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});
let directories = 0;

function newDirectory(): string {
  return join(folder, `data-${directories++}`);
}

/** Starts a server. `password` configures the default user's password. */
async function start(
  directory: string,
  { password, flags = [] }: { readonly password?: string; readonly flags?: readonly string[] } = {},
): Promise<ServerProcess> {
  const launcher = password === undefined ? [] : ["env", `CRONOS_REQUIREPASS=${password}`];
  const server = await ServerProcess.start(directory, flags, { launcher });
  servers.push(server);
  return server;
}

async function clientOf(server: ServerProcess, username?: string, password?: string) {
  const login = username === undefined ? {} : { username, password: password ?? "" };
  const client = createClient({
    url: `redis://${server.ready.resp ?? ""}`,
    socket: { reconnectStrategy: false },
    ...login,
  });
  client.on("error", () => {});
  await client.connect();
  return client;
}

/** Sends commands as the default user. */
async function send(server: ServerProcess, password: string | undefined, commands: string[]) {
  const client = await clientOf(server, password === undefined ? undefined : "default", password);
  for (const command of commands) await client.sendCommand(command.split(" "));
  client.destroy();
}

const ann = "ACL SETUSER ann on >secret +@all ~* &* allnamespaces";

test("omitting the password on a restart does not open the server to everybody", async () => {
  const directory = newDirectory();
  const first = await start(directory, { password: "pw" });
  await send(first, "pw", [ann]);
  await first.stop();
  const { code, stdout, stderr } = await runCommand(["serve", "--data-dir", directory]);
  assert.deepEqual([code, stdout], [2, ""]);
  assert.match(stderr, /^cronosdb: Refused to open [^\n]*CRONOS_REQUIREPASS[^\n]*--insecure\n$/);
  const open = await start(directory, { flags: ["--insecure"] });
  await send(open, undefined, ["PING"]);
  await open.stop();
  await (await start(directory, { password: "another" })).stop();
});

/** Functions that attempt a login over each protocol and return the result. */
const logins: readonly ((server: ServerProcess, name: string, password: string) => unknown)[] = [
  async (server, name, password) => {
    const basic = Buffer.from(`${name}:${password}`).toString("base64");
    const headers = { authorization: `Basic ${basic}` };
    return (await fetch(server.url("/api/v1/topics"), { headers })).status;
  },
  async (server, name, password) => {
    const series = `/query?q=SHOW%20DATABASES&u=${name}&p=${password}`;
    return (await fetch(server.url(series))).status;
  },
  async (server, username, password) => {
    const db = await connect(server.ready.grpc ?? "", { username, password });
    const answer = db.events.listTopics().then(
      () => 200,
      (error: { code: string }) => error.code,
    );
    return answer.finally(() => db.close());
  },
  async (server, name, password) => {
    const port = Number(server.ready.resp?.split(":").at(-1));
    const client = await RespConnection.open(port);
    client.ask("AUTH root", "MULTI", ["AUTH", name, password], "ACL WHOAMI", "EXEC");
    const answers = await client.lines(8);
    client.close();
    return answers.at(-1);
  },
];

test("each protocol verifies passwords correctly, including on first use", async () => {
  const directory = newDirectory();
  const first = await start(directory, { password: "root" });
  await send(
    first,
    "root",
    logins.map((_, at) => ann.replace("ann", `ann${at}`)),
  );
  await first.stop();
  // The restarted server has not verified any of the passwords yet.
  const server = await start(directory, { password: "root" });
  const ask = (password: string): Promise<unknown[]> => {
    return Promise.all(logins.map((login, at) => login(server, `ann${at}`, password)));
  };
  assert.deepEqual(await ask("secre"), [401, 401, "UNAUTHENTICATED", "default"]);
  assert.deepEqual(await ask("secret"), [200, 200, 200, "ann3"]);
  assert.deepEqual(await ask("secre"), [401, 401, "UNAUTHENTICATED", "default"]);
  await server.stop();
});

test("many wrong passwords at a time do not keep others waiting", async () => {
  const server = await start(newDirectory(), { password: "root" });
  const client = await clientOf(server, "default", "root");
  const guess = async (at: number): Promise<number> => {
    const basic = Buffer.from(`user${at % 3}:${at}`).toString("base64");
    const headers = { authorization: `Basic ${basic}` };
    return (await fetch(server.url("/api/v1/topics"), { headers })).status;
  };
  const guesses = Promise.all(Array.from({ length: 40 }, (_, at) => guess(at)));
  const guessing = { isOver: false };
  void guesses.then(() => (guessing.isOver = true));
  let count = 0;
  for (; !guessing.isOver; count++) await client.set("key", `${count}`);
  assert.deepEqual(new Set(await guesses), new Set([401]));
  // If password checks blocked other requests, only one write per guess would get through.
  assert.ok(count > 200, `${count} writes`);
  client.destroy();
  await server.stop();
});

test("`cronosdb reset-password` restores access for anyone who can write to the directory", async () => {
  const directory = newDirectory();
  const first = await start(directory);
  const told = first.logged("No user can log in and change users any more");
  await send(first, undefined, ["ACL SETUSER bob on >x +get ~a", "ACL SETUSER default off -@all"]);
  await told;
  assert.equal((await runCommand(["reset-password", directory])).code, 3);
  await first.stop();
  const program = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));
  const reset = (words: readonly string[], input: string): string => {
    const args = [program, "reset-password", directory, ...words];
    const { stdout, stderr, status } = spawnSync(process.execPath, args, { input });
    assert.equal(status, 0, String(stderr));
    return String(stdout);
  };
  const made = reset([], "").trim();
  assert.match(made, /^[0-9a-f]{32}$/);
  assert.equal(reset(["--user", "bob"], "new pässword\n"), "");
  const second = await start(directory);
  await send(second, made, ["ACL SETUSER eve on"]);
  const bob = await clientOf(second, "bob", "new pässword");
  assert.equal(await bob.get("a"), null);
  await assert.rejects(bob.set("a", "1"), /NOPERM/);
  bob.destroy();
  await second.stop();
  const missing = [[directory, "--user", "nobody"], [newDirectory()]];
  for (const words of missing) {
    const { code, stderr } = await runCommand(["reset-password", ...words]);
    assert.equal(code, 2, stderr);
    assert.match(stderr, /Cannot reset the password: (There is no user nobody|No database in )/);
  }
});

test("refused logins are counted and logged with the client's address", async () => {
  const server = await start(newDirectory(), { password: "root" });
  const logged = server.logged("Login from ");
  const basic = `Basic ${Buffer.from("default:guess").toString("base64")}`;
  const response = await fetch(server.url("/api/v1/topics"), { headers: { authorization: basic } });
  assert.equal(response.status, 401);
  await logged;
  const refused = /WRONGPASS/;
  await assert.rejects(clientOf(server, "my-password", "x"), refused);
  const metrics = await (await fetch(server.url("/metrics"))).text();
  assert.match(metrics, /\ncronosdb_logins_refused_total 2\n/);
  const { stderr } = await server.stop();
  const lines = stderr.split("\n").filter((line) => line.includes("Login from"));
  assert.equal(lines.length, 1);
  assert.match(lines[0] ?? "", /from 127\.0\.0\.1:\d+ refused: wrong password for user/);
});

test("`cronosdb reset-password` only accepts credentials that can be used to log in", async () => {
  const directory = newDirectory();
  await (await start(directory, { password: "root" })).stop();
  const program = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));
  const cases: readonly (readonly [string | Buffer, number, RegExp])[] = [
    ["x".repeat(5000), 2, /at most 4096 bytes: got 5000\n/],
    [Buffer.from([0xff, 0xfe, 0x41]), 2, /must be text in UTF-8\n/],
    ["a\0b", 2, /without control characters\n/],
    ["\ufeffnew\n", 0, /The last server .*CRONOS_REQUIREPASS.*change or remove it/],
  ];
  for (const [input, status, message] of cases) {
    const done = spawnSync(process.execPath, [program, "reset-password", directory], { input });
    assert.equal(done.status, status, String(done.stderr));
    assert.match(String(done.stderr), message);
  }
  const server = await start(directory);
  await send(server, "new", ["PING"]);
  await server.stop();
});
