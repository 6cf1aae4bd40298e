/**
 * Tests InfluxDB clients in other languages against a real server: the `influx` shell, the Python
 * package, and the requests that the Go client sends.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { InfluxDB } from "@influxdata/influxdb-client";
import { requirePython, requireServer } from "../support/real-server.ts";
import { ServerProcess } from "../support/server-process.ts";

const run = promisify(execFile);
let server: ServerProcess;
let directory: string;

before(async () => {
  directory = await mkdtemp(join(tmpdir(), "cronosdb-influx-"));
  server = await ServerProcess.start(join(directory, "data"));
});

after(async () => {
  await server.stop();
  await rm(directory, { recursive: true });
});

function port(): string {
  return new URL(server.url("/")).port;
}

test("the influx shell writes, queries and imports an export of influx_inspect", async (t) => {
  const program = requireServer(t, "influx");
  if (program === undefined) return;
  const shell = async (...flags: readonly string[]): Promise<string> => {
    const env = { ...process.env, HOME: directory };
    const { stdout, stderr } = await run(program, ["-port", port(), ...flags], { env });
    return stdout + stderr;
  };
  const file = join(directory, "export");
  await writeFile(
    file,
    `# INFLUXDB EXPORT: 1677-09-21T00:12:43Z - 2262-04-11T23:47:16Z
# DDL
CREATE DATABASE home WITH NAME year
# DML
# CONTEXT-DATABASE:home
# CONTEXT-RETENTION-POLICY:year
# writing tsm data
cpu,host=a\\ b v=1.5 1700000000000000000
cpu,host=a\\ b text="x\\"y" 1700000000000000000
`,
  );
  assert.match(await shell("-import", `-path=${file}`), /Processed 2 inserts\n.*Failed 0 inserts/);
  const inHome = ["-database", "home", "-format", "csv", "-execute"];
  assert.equal(await shell(...inHome, "INSERT cpu,host=c v=2 1700000001000000000"), "");
  assert.equal(
    await shell(...inHome, "SELECT * FROM cpu"),
    `name,time,host,text,v
cpu,1700000000000000000,a b,"x""y",1.5
cpu,1700000001000000000,c,,2
`,
  );
});

/** Sends a request with an empty Content-Type, as the Go client does. */
function askAsGo(path: string, body = ""): Promise<string> {
  const headers = {
    "User-Agent": "InfluxDBClient",
    "Content-Length": Buffer.byteLength(body),
    "Content-Type": "",
  };
  return new Promise((resolve, reject) => {
    const asked = request(server.url(path), { method: "POST", headers }, (response) => {
      let text = `${response.statusCode} ${response.headers["content-type"]} `;
      response.setEncoding("utf8").on("data", (part) => (text += part));
      response.on("end", () => resolve(text.trim()));
    });
    asked.on("error", reject).end(body);
  });
}

test("the Go client creates, writes, and queries in chunks", async () => {
  const json = "200 application/json";
  const done = `${json} {"results":[{"statement_id":0}]}`;
  assert.equal(await askAsGo("/query?db=&params=%7B%7D&q=CREATE+DATABASE+godb"), done);
  const write = "/write?consistency=&db=godb&precision=s&rp=";
  const line = 'cpu,host=a\\ b b=true,idle=10,n=5i,s="x\\"y" 1700000000\n';
  assert.equal(await askAsGo(write, line), "204 application/json");
  const columns = '"columns":["time","b","host","idle","n","s"]';
  const values = '"values":[["2023-11-14T22:13:20Z",true,"a b",10,5,"x\\"y"]]';
  const query = "/query?chunk_size=1&chunked=true&db=godb&params=null&q=SELECT+%2A+FROM+cpu";
  const result = `{"statement_id":0,"series":[{"name":"cpu",${columns},${values}}]}`;
  assert.equal(await askAsGo(query), `${json} {"results":[${result}]}`);
});

/** This script prints the package's results. The package requests responses in MessagePack. */
const script = `
import json, sys
from influxdb import InfluxDBClient
client = InfluxDBClient("127.0.0.1", int(sys.argv[1]), database="pydb")
client.create_database("pydb")
fields = {"f": 1.0, "n": 2**40}
points = [{"measurement": "m", "tags": {"host": "a b"}, "time": second, "fields": fields}
          for second in range(3)]
client.write_points(points, time_precision="s", batch_size=2)
found = list(client.query("SELECT * FROM m", epoch="s").get_points())
client.create_retention_policy("week", "7d", 1)
print(json.dumps({
    "first": found[0],
    "types": [type(found[0][name]).__name__ for name in ("f", "n")],
    "chunked": len(list(client.query("SELECT f FROM m", chunked=True, chunk_size=1).get_points())),
    "time": next(client.query("SELECT last(f) FROM m").get_points())["time"],
    "policies": [policy["name"] for policy in client.get_list_retention_policies()],
}))
`;

test("the Python client writes batches and reads them back unchanged", async (t) => {
  const python = requirePython(t, "influxdb");
  if (python === undefined) return;
  const { stdout } = await run(python, ["-c", script, port()]);
  assert.deepEqual(JSON.parse(stdout), {
    first: { time: 0, f: 1, host: "a b", n: 2 ** 40 },
    types: ["float", "int"],
    chunked: 3,
    time: "1970-01-01T00:00:02Z",
    policies: ["autogen", "week"],
  });
});

test("the JavaScript client of InfluxDB 2 finds the server healthy", async () => {
  const { transport } = new InfluxDB({ url: server.url(""), token: "t" });
  // This is the request that HealthAPI.getHealth() sends.
  const health = (await transport.request("/health", "", { method: "GET" })) as { status: string };
  assert.equal(health.status, "pass");
  assert.match(await (await fetch(server.url("/health"))).text(), /^OK/);
});
