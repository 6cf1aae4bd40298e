/**
 * Runs `cronosdb serve` as the process of one shard. It takes settings and commands only from the
 * supervisor, and ignores signals, because a signal to all processes would stop them in arbitrary
 * order.
 */
import { once } from "node:events";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { memoryBudgetBytes } from "../../engine/common/memory-budget.ts";
import { setLockOwnerPid } from "../../ports/lock-holder.ts";
import { processMemory } from "../../ports/memory-gauge.ts";
import { readSiblingBytes } from "../../ports/system-memory.ts";
import { CertificateReloader } from "../certificate-reloader.ts";
import type { SettingValues } from "../config/declaration.ts";
import { settingsAfterDetach, buildServerConfig } from "../config/server-config.ts";
import { exitOnUncaught, createLogger, reloadOnSignal } from "../run-server.ts";
import type { RunServerOptions } from "../run-server.ts";
import { ReloadableSettings } from "../reloadable-settings.ts";
import { redirectConsoleToLog, redirectWarningsToLog } from "../redirect-console.ts";
import { startTracing } from "../tracing/start-tracing.ts";
import type { ShardStartMessage } from "./messages.ts";
import { sendToSupervisor } from "./messages.ts";
import { withPreviousAddresses, ShardProcess } from "./shard-process.ts";

interface ShardOptions extends Pick<RunServerOptions, "parts" | "read"> {
  readonly onStarted: () => void;
}

/** Runs the shard until the supervisor stops it, and resolves with the exit status. */
export async function runShardProcess({ parts, read, onStarted }: ShardOptions): Promise<number> {
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"]) process.on(signal, () => {});
  setLockOwnerPid(process.ppid);
  const [{ place, values, tls: checked }] = (await once(process, "message")) as [ShardStartMessage];
  const { processCount } = place;
  const config = buildServerConfig(withPreviousAddresses(values, place), processCount);
  const shareMemory = (count: number): void => {
    processMemory.limitTo(memoryBudgetBytes({ memoryBytes: values.memory }, count));
  };
  shareMemory(processCount);
  processMemory.shareSystemWith(readSiblingBytes);
  const log = createLogger(config.logLevel).child({ shard: place.shard });
  exitOnUncaught(log);
  redirectConsoleToLog(log);
  redirectWarningsToLog(log);
  const { clock } = parts;
  // Only the meta shard logs reloads and certificate warnings, which other shards would duplicate.
  const quiet = place.shard === META_SHARD ? log : log.child({}, { level: "silent" });
  const tls = config.tls && new CertificateReloader(config.tls, { clock, log: quiet, checked });
  let given: SettingValues | undefined;
  const settings = new ReloadableSettings(withPreviousAddresses(values, place), {
    read: () => withPreviousAddresses(given ?? settingsAfterDetach(read()), place),
    reloadTls: (files) => tls?.reload(files),
    onReloaded: (inForce) => void sendToSupervisor({ kind: "reloaded", values: inForce }),
    processCount,
    log: quiet,
  });
  settings.onChange(({ logLevel }) => void (log.level = logLevel));
  const tracing = await startTracing(config.engine.nodeId, { clock, log });
  const deps = { ...parts, log, tls, settings, onStarted, shareMemory };
  const shard = new ShardProcess(place, config, deps);
  const status = await shard.run((all) => {
    given = all;
    reloadOnSignal(settings);
  });
  await tracing?.stop();
  return status;
}
