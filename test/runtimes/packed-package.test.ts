/**
 * Installs the packed package with each package manager, and runs it in each runtime. lmdb comes
 * from the registry, so it has the version that users get, not that of package-lock.json.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { productVersion } from "../../src/base/product-version.ts";
import { projectRoot } from "../../tools/source-tree.ts";

const programs = join(projectRoot, ".tmp/current/runtimes");
const bun = join(programs, "conda/bin/bun");
const deno = join(programs, "conda/bin/deno");
const bin = (name: string): string => join(programs, "node_modules/.bin", name);
const isCi = process.env["CI"] === "true";
const skip = !isCi && !existsSync(bun) && "tools/install-current runtimes installs the programs";
const folder = mkdtempSync(join(tmpdir(), "cronosdb-runtimes-"));

const readme = readFileSync(join(projectRoot, "README.md"), "utf8");
const [, example = ""] = /^```ts run\n([^]*?)^```/m.exec(readme) ?? [];
/** Uses the parts that are loaded on demand, and opens the directory a second time. */
const tour = `
  module.exports = async ({ open, connect, defineWorkflow }, directory) => {
    const seen = [];
    // Bun 1.3 throws when a gRPC server closes a session; docs/guides/embedding.md says so.
    const hasGrpc = process.versions.bun === undefined;
    const flow = defineWorkflow("flow", (flow) => flow.step("step", async () => 7));
    for (const time of [1, 2]) {
      const db = await open(directory, { listen: { http: ":0", ...(hasGrpc && { grpc: ":0" }) } });
      await db.bucket("b").insert({ text: "running" });
      await db.bucket("b").createIndex({ text: "text" });
      await db.series("s").createDatabase();
      await db.series("s").write([{ measurement: "m", fields: { v: 1 }, time }]);
      db.workflows.work(flow);
      seen.push(await (await db.workflows.start(flow, "run" + time)).result());
      await db.compact();
      seen.push(await db.bucket("b").count({ $text: { $search: "run" } }));
      seen.push((await db.series("s").query("SELECT v FROM m"))[0].rows.length);
      const client = hasGrpc ? await connect(db.addresses.grpc) : db;
      seen.push(await client.keys.increment("n"));
      if (hasGrpc) await client.close();
      const page = await fetch("http://" + db.addresses.http + "/console/");
      seen.push((await page.text()).includes("<html"));
      await db.close();
    }
    return seen.join();
  };
`;
const expected = "7,1,1,1,true,7,2,2,2,true";
/** Ends once the server has noticed that its subscriber left. */
const leavingSubscriber = `
  import { open } from "cronosdb";
  const db = await open(":memory:", { clock: "real", listen: { http: ":0" } });
  const topic = "http://" + db.addresses.http + "/api/v1/topics/t";
  const headers = { "content-type": "application/json" };
  const members = async () => (await (await fetch(topic + "/groups/g")).json()).memberCount ?? 0;
  await fetch(topic + "/events", { method: "POST", headers, body: '{"payload":1}' });
  const leave = new AbortController();
  await fetch(topic + "/subscribe?group=g", { signal: leave.signal });
  console.log(await members());
  leave.abort();
  while ((await members()) > 0);
  await db.close();
`;
const files = {
  "package.json": JSON.stringify({
    name: "app",
    dependencies: { cronosdb: `file:../cronosdb-${productVersion}.tgz` },
  }),
  "example.mjs": example,
  "leaving-subscriber.mjs": leavingSubscriber,
  "tour.cjs": tour,
  "tour.mjs": `import * as cronosdb from "cronosdb"; import tour from "./tour.cjs";
    console.log(await tour(cronosdb, process.argv[2]));`,
  "tour.test.js": `test("tour", async () => {
    expect(await require("./tour.cjs")(require("cronosdb"), "jest-data")).toBe("${expected}");
  }, 60_000);`,
};

function run([command = "", ...args]: readonly string[], cwd: string): string {
  const env = {
    ...process.env,
    NODE_EXTRA_CA_CERTS: process.env["TEST_EXTRA_CA_CERTS"],
    DO_NOT_TRACK: "1",
    DENO_NO_UPDATE_CHECK: "1",
    YARN_ENABLE_IMMUTABLE_INSTALLS: "false",
    YARN_ENABLE_SCRIPTS: "false",
    YARN_ENABLE_TELEMETRY: "false",
    YARN_GLOBAL_FOLDER: join(folder, "yarn-cache"),
    YARN_NPM_REGISTRY_SERVER: registry,
  };
  const done = spawnSync(command, args, { cwd, env, encoding: "utf8", timeout: 300_000 });
  assert.equal(done.status, 0, `${command}: ${done.error ?? ""}${done.stdout}${done.stderr}`);
  return done.stdout;
}

/** Returns the directory of a new project in which `command` has installed the package. */
function install(command: readonly string[]): string {
  const project = mkdtempSync(join(folder, "app-"));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
  run(command, project);
  return project;
}

function runPrograms(runtime: readonly string[], project: string): void {
  assert.equal(run([...runtime, "example.mjs"], project), "Shipping tea\n");
  rmSync(join(project, "data"), { recursive: true });
  const directory = mkdtempSync(join(folder, "data-"));
  assert.equal(run([...runtime, "tour.mjs", directory], project), `${expected}\n`);
  assert.equal(run([...runtime, "leaving-subscriber.mjs"], project), "1\n");
}

let registry = "";
let withNpm = "";

before(() => {
  if (skip !== false) return;
  // CI installs the programs only in the runs that select this test.
  if (isCi) run([join(projectRoot, "tools/install-current"), "runtimes"], projectRoot);
  registry = run(["npm", "config", "get", "registry"], folder).trim().replace(/\/$/, "");
  run(["npm", "pack", "--ignore-scripts", "--pack-destination", folder], projectRoot);
  withNpm = install(["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund"]);
});

after(() => rmSync(folder, { recursive: true }));

test("the package runs in Bun", { skip }, () => runPrograms([bun], withNpm));

test("the package runs in Deno", { skip }, () => runPrograms([deno, "run", "-A"], withNpm));

test("Jest loads the package as CommonJS", { skip }, () => {
  run([bin("jest"), "--cacheDirectory", join(folder, "jest-cache")], withNpm);
});

test("the package runs under Yarn's Plug'n'Play", { skip }, () => {
  const project = install([bin("yarn"), "install"]);
  assert.ok(existsSync(join(project, ".pnp.cjs")));
  runPrograms([bin("yarn"), "node"], project);
});

test("the package runs when pnpm has installed it", { skip }, () => {
  const store = ["--store-dir", join(folder, "pnpm-store")];
  runPrograms([process.execPath], install([bin("pnpm"), "install", "--ignore-scripts", ...store]));
});
