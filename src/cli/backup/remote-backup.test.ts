import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { isServerAddress } from "./backup-kind.ts";
import { downloadBackup } from "./remote-backup.ts";

test("downloadBackup() keeps the path of a server behind a proxy", async (t) => {
  const server = createServer((request, response) => response.end(request.url));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const url = `127.0.0.1:${(server.address() as AddressInfo).port}/db/`;
  assert.equal(await isServerAddress(url), true);
  assert.equal(await text(await downloadBackup(url)), "/db/api/v1/backup");
});
