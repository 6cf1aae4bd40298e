import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { isServer } from "./backup-kind.ts";
import { remoteBackup } from "./remote-backup.ts";

test("remoteBackup() keeps the path of a server behind a proxy", async (t) => {
  const server = createServer((request, response) => response.end(request.url));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const url = `127.0.0.1:${(server.address() as AddressInfo).port}/db/`;
  assert.equal(await isServer(url), true);
  assert.equal(await text(await remoteBackup(url)), "/db/api/v1/backup");
});
