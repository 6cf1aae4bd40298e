import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { fetchClusterStatus, formatClusterStatus, transferLeadership } from "./remote-cluster.ts";

const addresses = { http: "10.0.0.1:8080" };
const node = { index: 120, recordsBehind: 0, lagMs: 0, isFull: false, addresses };
const view = {
  node: "n1",
  leader: "n1",
  epoch: 3,
  leaseAgeMs: 120,
  nodes: [
    { ...node, name: "n1", role: "leading" },
    { ...node, name: "n2", role: "gone", index: 7, recordsBehind: 113, addresses: {} },
  ],
} as const;

const brokers = {
  servers: [
    { address: "a:4222", version: "2.9.10" },
    { address: "b:4222", problem: "timeout" },
  ],
  findings: ["NATS server b:4222 cannot be reached"],
};

async function serve(t: TestContext, answers: Readonly<Record<string, object>>) {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    const {
      url = "",
      headers: { authorization = "" },
    } = request;
    asked.push(`${request.method} ${url} ${authorization}`);
    const answer = answers[url];
    response.statusCode = answer === undefined ? 404 : 200;
    response.end(JSON.stringify(answer ?? { error: { code: "NOT_FOUND", message: "No path" } }));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  return { asked, port: (server.address() as AddressInfo).port };
}

test("fetchClusterStatus() logs in with the URL's credentials, and the status is shown as a table", async (t) => {
  const { asked, port } = await serve(t, {
    "/api/v1/cluster": view,
    "/api/v1/cluster/brokers": brokers,
  });
  const read = await fetchClusterStatus(`http://ann:a%40b@127.0.0.1:${port}/`);
  assert.deepEqual(read, { ...view, brokers });
  const credentials = Buffer.from("ann:a@b").toString("base64");
  assert.equal(asked[0], `GET /api/v1/cluster Basic ${credentials}`);
  assert.equal(
    formatClusterStatus(read),
    [
      "NODE  ROLE     RECORD  BEHIND  LAG   GRPC  HTTP           RESP",
      "n1    leading  120     0       0 ms  -     10.0.0.1:8080  -",
      "n2    gone     7       113     0 ms  -     -              -",
      "",
      "n1 leads; the lease was renewed 120 ms ago",
      "NATS a:4222  2.9.10",
      "NATS b:4222  timeout",
      "NATS server b:4222 cannot be reached",
    ].join("\n"),
  );
});

test("formatClusterStatus() lists the replicas of each stream with their last sequence numbers", () => {
  const replicas = [
    { server: "c", state: "current", lastSequence: 136 },
    { server: "b", state: "offline" },
    { server: "a", state: "current", lastSequence: 135 },
  ] as const;
  const streams = [{ stream: "log", copies: 2, wanted: 3, replicas }];
  const lines = formatClusterStatus({ ...view, brokers: { ...brokers, streams } }).split("\n");
  assert.deepEqual(lines.slice(-4), [
    "STREAM  COPIES  LAST SEQUENCE",
    "log     2 of 3  a 135, b ? (offline), c 136",
    "",
    "NATS server b:4222 cannot be reached",
  ]);
});

test("errors name the server without its password", async (t) => {
  const { port } = await serve(t, { "/api/v1/cluster": { node: "x", nodes: [] } });
  const address = `127.0.0.1:${port}`;
  await assert.rejects(fetchClusterStatus(address), /is not part of a cluster/);
  await assert.rejects(transferLeadership(`http://ann:secret@${address}`, "n2"), (error) => {
    return /answers 404: No path/.test(String(error)) && !String(error).includes("secret");
  });
  const gone = fetchClusterStatus("http://ann:secret@127.0.0.1:1");
  await assert.rejects(gone, /No answer from .*127.0.0.1:1:/);
  await assert.rejects(fetchClusterStatus("http://a b"), /URL must be as http:/);
});

test("fetchClusterStatus() keeps the path of a server behind a proxy", async (t) => {
  const answers = { "/db/api/v1/cluster": view, "/db/api/v1/cluster/brokers": brokers };
  const { port } = await serve(t, answers);
  assert.equal((await fetchClusterStatus(`http://127.0.0.1:${port}/db/`)).leader, "n1");
});
