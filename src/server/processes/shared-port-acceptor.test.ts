import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { RealClock } from "../../ports/real-clock.ts";
import { SharedPortAcceptor } from "./shared-port-acceptor.ts";

test("a connection is proxied to the meta shard's process once that process listens", async (t) => {
  const place = { linksDir: mkdtempSync(join(tmpdir(), "cronosdb-")), ports: {} };
  t.after(() => rmSync(place.linksDir, { recursive: true }));
  const meta = new SharedPortAcceptor(place, new RealClock());
  const other = new SharedPortAcceptor(place, new RealClock());
  assert.equal(meta.opener("mongo"), undefined);
  const ends = { remoteAddress: "192.0.2.1", remotePort: 7 };
  const connecting = other.routeToMeta("http").connect(ends);
  const listening = await meta.listen();
  t.after(() => listening.close());
  await meta.opener("http")?.(
    { host: "", port: 0 },
    {
      accept: () => assert.fail(),
      acceptRelayed: (each) => {
        each.once("data", (bytes) => each.end(`${bytes} ${each.remoteAddress}:${each.remotePort}`));
      },
    },
  );
  const connection = await connecting;
  assert.equal(other.proxiedCount("http"), 1);
  connection.write("from");
  const closed = once(connection, "close");
  assert.equal(String(Buffer.concat(await connection.toArray())), "from 192.0.2.1:7");
  await closed;
  assert.equal(other.proxiedCount("http"), 0);
});
