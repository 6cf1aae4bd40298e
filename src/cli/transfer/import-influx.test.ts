import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { freePort, requireServer } from "../../../test/support/real-server.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { until } from "../../../test/support/until.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { importInflux } from "./import-influx.ts";

test("importInflux() copies everything from an influxd with max-row-limit", async (t) => {
  const program = requireServer(t, "influxd");
  if (program === undefined) return;
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-influxd-"));
  const address = `127.0.0.1:${await freePort()}`;
  const env = {
    INFLUXDB_REPORTING_DISABLED: "true",
    INFLUXDB_BIND_ADDRESS: "127.0.0.1:0",
    INFLUXDB_META_DIR: join(folder, "meta"),
    INFLUXDB_DATA_DIR: join(folder, "data"),
    INFLUXDB_DATA_WAL_DIR: join(folder, "wal"),
    INFLUXDB_MONITOR_STORE_ENABLED: "false",
    INFLUXDB_HTTP_BIND_ADDRESS: address,
    INFLUXDB_HTTP_MAX_ROW_LIMIT: "3",
  };
  const influxd = spawn(program, ["run", "-config", "/dev/null"], { env, stdio: "ignore" });
  const exited = once(influxd, "exit");
  t.after(async () => {
    influxd.kill("SIGKILL");
    await exited;
    rmSync(folder, { recursive: true });
  });
  const source = `http://${address}`;
  const post = async (path: string, body = ""): Promise<string> => {
    return (await fetch(source + path, { method: "POST", body })).text();
  };
  await until(() =>
    post("/query?q=CREATE+DATABASE+d").then(
      () => true,
      () => false,
    ),
  );
  const lines = [1, 2, 3, 4, 5].flatMap((n) => [`m${n} v=1 1`, `wide,h=${n} f${n}=1i ${n}`]);
  await post("/write?db=d", lines.join("\n"));
  assert.match(await post("/query?db=d&q=SHOW+MEASUREMENTS"), /"partial":true/);
  const { http: server } = await startInProcessServer(t);
  const summary = await runAndSummarize((tally) => importInflux(source, { server }, tally));
  assert.equal(summary, "10 items written\n");
  assert.match(await (await fetch(`${server}/query?db=d&q=SHOW+FIELD+KEYS`)).text(), /"f5","int/);
});
