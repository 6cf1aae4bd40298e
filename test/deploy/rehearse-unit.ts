/**
 * Runs deploy/cronosdb.service as systemd would, without the sandbox. Needs `cronosdb` installed.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { must } from "../../src/base/assert.ts";
import { until } from "../support/until.ts";
import { deployFile } from "./stage.ts";
import type { StagingEnvironment } from "./stage.ts";

function setting(name: string): string {
  const found = new RegExp(`^${name}=-?(.*)$`, "m").exec(deployFile("cronosdb.service"));
  return must(found?.[1], `The unit has ${name}`);
}

export async function rehearseSystemdUnit(stage: StagingEnvironment): Promise<void> {
  const start = stage.rewritePaths(setting("ExecStart")).split(" ");
  const state = `/var/lib/${setting("StateDirectory")}`;
  const backups = setting("ReadWritePaths");
  const configFile = must(start[start.indexOf("--config") + 1]);
  for (const path of [dirname(configFile), stage.path(state), stage.path(backups)]) {
    mkdirSync(path, { recursive: true });
  }
  const config = await stage.rewriteAddresses(
    stage.rewritePaths(deployFile("cronosdb.json")),
    "unit",
  );
  const configure = (more: object): void => {
    writeFileSync(configFile, JSON.stringify({ ...(JSON.parse(config) as object), ...more }));
  };

  configure({});
  // Node cannot receive on a Unix datagram socket, so a script stands in for systemd's program.
  const env = { NOTIFY_SOCKET: stage.path("/notified") };
  const script = '#!/bin/sh\ntouch "$NOTIFY_SOCKET$1"\n';
  writeFileSync(stage.path("/usr/local/bin/systemd-notify"), script, { mode: 0o755 });
  const { child, end } = stage.start(start, { env });
  await Promise.race([once(must(child.stdout), "data"), end]);
  if (child.exitCode !== null) assert.fail((await end).stderr);
  assert.deepEqual([setting("Type"), setting("NotifyAccess")], ["notify", "all"]);
  await until(() => existsSync(`${env.NOTIFY_SOCKET}--ready`));
  const status = await stage.rewriteAddresses("http://127.0.0.1:8080/api/v1/server", "unit");
  // The server must write to the paths that the sandbox allows.
  assert.ok(existsSync(stage.path(`${state}/records`)));
  await until(() => readdirSync(stage.path(backups)).length > 0);

  configure({ "query-timeout": "77s" });
  const reload = setting("ExecReload").replace("$MAINPID", String(child.pid)).replace("$$", "$");
  // Run the command as on a minimal system, without shell built-ins or programs on the PATH.
  await stage.run(["sh", "-c", `PATH=/nowhere; exec ${reload}`]);
  await until(async () => /query-timeout/.test(await (await fetch(status)).text()));

  child.kill(setting("KillSignal") as NodeJS.Signals);
  assert.equal((await end).code, 0);

  configure({ "no-setting": 1 });
  assert.equal((await stage.start(start).end).code, Number(setting("RestartPreventExitStatus")));
}
