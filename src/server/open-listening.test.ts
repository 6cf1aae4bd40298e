import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { configFromListenOptions } from "./config/listen-config.ts";
import { openWithListeners } from "./open-listening.ts";

const folder = mkdtempSync(join(tmpdir(), "cronosdb-listen-"));
after(() => rmSync(folder, { recursive: true }));

test("a password applies to network clients, and cannot be dropped by accident", async (t) => {
  const path = join(folder, "password");
  const listen = { http: ":0", password: "secret" };
  const { engine: db, addresses } = await openWithListeners(path, { listen });
  t.after(() => db.close());
  await db.keys.set("a", "1");
  const url = `http://${addresses.http}/api/v1/topics`;
  const headers = { authorization: `Basic ${btoa("default:secret")}` };
  assert.equal((await fetch(url)).status, 401);
  assert.equal((await fetch(url, { headers })).status, 200);
  await db.close();

  const unprotected = openWithListeners(path, { listen: { http: ":0" } });
  await assert.rejects(unprotected, /listen.password.*listen.insecure/);
  await (await openWithListeners(path, { listen: { http: ":0", insecure: true } })).engine.close();
});

test("an address other than loopback needs a password or insecure", () => {
  const http = "0.0.0.0:0";
  assert.throws(
    () => configFromListenOptions({ http }),
    /listen.http "0.0.0.0:0": expected a loopback/,
  );
  assert.equal(configFromListenOptions({ http, password: "secret" }).http?.host, "0.0.0.0");
  assert.equal(configFromListenOptions({ http, insecure: true }).grpc, undefined);
});
