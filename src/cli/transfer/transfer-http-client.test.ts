import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { TransferHttpClient } from "./transfer-http-client.ts";

test("TransferHttpClient sends credentials, retries a busy server, and reads lines", async () => {
  const seen: string[] = [];
  const server = createServer(({ headers, url }, answer) => {
    const { authorization = "" } = headers;
    seen.push(`${url} ${Buffer.from(authorization.slice(6), "base64").toString()}`);
    if (seen.length === 1) answer.writeHead(503).end();
    else if (url === "/no") answer.writeHead(401).end('{"error":{"message":"who?"}}');
    else answer.end("a\nbé\nc");
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const link = new TransferHttpClient({ server: `http://ann:p%40ss@127.0.0.1:${port}` });
  const lines: string[] = [];
  for await (const line of link.lines("/x", { query: { a: "1 2", b: undefined } }))
    lines.push(line);
  assert.deepEqual(lines, ["a", "bé", "c"]);
  assert.deepEqual(seen, ["/x?a=1+2 ann:p@ss", "/x?a=1+2 ann:p@ss"]);
  const other = new TransferHttpClient({ server: `127.0.0.1:${port}`, password: "secret" });
  await assert.rejects(other.text("/no"), /127.0.0.1:\d+ refuses the user: say --user/);
  assert.equal(seen.at(-1), "/no default:secret");
  server.close();
  server.closeAllConnections();
  await assert.rejects(link.text("/x"), /^CronosError: No answer from http:\/\/127.0.0.1:\d+: /);
});

test("TransferHttpClient keeps the base path, sends only explicit passwords, and rejects a truncated response", async (t) => {
  const seen: string[] = [];
  const server = createServer(({ headers, url }, answer) => {
    seen.push(`${url} ${headers.authorization}`);
    answer.end('{"results":[{"series":[{"values":[["a"]],"partial":true}]}]}\n');
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  process.env["CRONOS_PASSWORD"] = "secret";
  t.after(() => {
    delete process.env["CRONOS_PASSWORD"];
    server.close().closeAllConnections();
  });
  const { port } = server.address() as AddressInfo;
  const link = new TransferHttpClient({ server: `http://127.0.0.1:${port}/influx/` });
  await assert.rejects(link.text("/query"), /sends only a partial answer/);
  assert.deepEqual(seen, ["/influx/query?chunked=true undefined"]);
});
