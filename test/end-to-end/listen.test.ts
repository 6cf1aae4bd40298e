import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { until } from "../support/until.ts";
import { connect, defineJob, open } from "../../src/index.ts";
import type { OpenOptions } from "../../src/index.ts";

const folder = mkdtempSync(join(tmpdir(), "cronosdb-listen-"));
after(() => rmSync(folder, { recursive: true }));

test("open() serves the listed protocols, and reports metrics to both readers", async (t) => {
  const metrics = { count: t.mock.fn(), observe: () => {} };
  const db = await open(":memory:", { clock: "real", metrics, listen: { http: ":0", grpc: ":0" } });
  const remote = await connect(db.addresses.grpc);
  t.after(() => remote.close().then(() => db.close()));
  assert.deepEqual(Object.keys(db.addresses), ["http", "grpc"]);
  assert.match(db.addresses.http, /^127\.0\.0\.1:[1-9]/);

  const double = defineJob<number, number>("double");
  remote.jobs.work(double, {}, (value) => 2 * value);
  assert.equal(await (await db.jobs.add(double, 21)).result(), 42);

  const get = async (path: string) => (await fetch(`http://${db.addresses.http}${path}`)).text();
  assert.match(await get("/console/"), /<html/);
  assert.match(await get("/metrics"), /^cronosdb_events_published_total 1$/m);
  assert.ok(metrics.count.mock.callCount() > 0);
});

test("close() keeps listening until the handlers have finished", async () => {
  const path = join(folder, "close");
  const db = await open(path, { listen: { grpc: ":0" } });
  let resume: (() => void) | undefined;
  const job = defineJob<null, string>("job");
  db.jobs.work(job, {}, async () => {
    await new Promise<void>((resolve) => (resume = resolve));
    return String(await db.keys.get("late"));
  });
  await db.jobs.add(job, null, { id: "a" });
  await until(() => resume !== undefined);

  const closed = db.close();
  const remote = await connect(db.addresses.grpc);
  await remote.keys.set("late", "written");
  await remote.close();
  resume?.();
  await Promise.all([closed, db.close()]);

  const again = await open(path, { listen: db.addresses });
  assert.equal(await again.jobs.handle(job, "a").result(), "written");
  await again.close();
});

test("open() fails for a port in use, and releases the directory", async (t) => {
  const other = await open(":memory:", { clock: "real", listen: { resp: ":0" } });
  t.after(() => other.close());
  const path = join(folder, "in-use");
  const { resp } = other.addresses;
  await assert.rejects(open(path, { listen: { grpc: ":0", resp } }), {
    code: "UNAVAILABLE",
    message: `Cannot listen on listen.resp ${resp}: another process uses this port`,
    details: { field: "open() options.listen.resp", value: resp },
  });
  await (await open(path)).close();
});

test("open() names the invalid field of listen", async () => {
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ listen: true }, /listen true: expected an object with http, grpc/],
    [{ listen: { http: 8080 } }, /listen.http 8080: expected "host:port"/],
    [{ listen: { grpc: ":70000" } }, /listen.grpc ":70000": expected "host:port"/],
    [{ listen: { htp: ":0" } }, /listen.htp ":0": .*did you mean http/],
    [{ listen: { password: 1234 } }, /listen.password: expected text/],
    [{ listen: { insecure: "false" } }, /listen.insecure "false": expected true or false/],
    [{ listen: { http: ":0" }, clock: undefined }, /clock undefined: expected "real"/],
  ];
  for (const [options, message] of cases) {
    const opened = open(":memory:", { clock: "real", ...options } as OpenOptions);
    await assert.rejects(opened, { code: "INVALID_ARGUMENT", message });
  }
});
