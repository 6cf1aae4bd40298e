/** Defines `cronosdb serve`, which has one flag for each declared server setting. */
import { Command } from "commander";
import { settingNames } from "../server/config/declaration.ts";
import type { SettingValues } from "../server/config/declaration.ts";
import { plainTextWarnings } from "../server/config/plain-text-warnings.ts";
import { readSettings, rereadSettings } from "../server/config/read-settings.ts";
import type { SettingSources } from "../server/config/read-settings.ts";
import { runServer, reportStartError } from "../server/run-server.ts";
import type { ServerReadyAnnouncement } from "../server/server.ts";
import { startHeapGrowthTuning } from "./heap-growth.ts";
import type { LaunchOptions } from "./launch.ts";
import { addSettingFlags } from "./setting-flags.ts";
import { printWelcome } from "./welcome.ts";
import { shardEnvironmentVariable } from "../server/processes/messages.ts";

export function serveCommand(launch: LaunchOptions | undefined): Command {
  const command = new Command("serve")
    .description("Run a server until SIGTERM or SIGINT")
    .exitOverride();
  const sourcesOf = addSettingFlags(command, settingNames);
  return command.action(async (options: Readonly<Record<string, unknown>>) => {
    process.exit(await serve(sourcesOf(options), launch));
  });
}

async function serve(sources: SettingSources, launch: LaunchOptions | undefined): Promise<number> {
  const { consoleFolder, leaseProgram } = launch ?? {};
  let hasStarted = false;
  const onStarted = (): void => {
    if (hasStarted || launch === undefined) return;
    hasStarted = true;
    launch.onStarted();
    startHeapGrowthTuning();
  };
  try {
    const read = (): SettingValues => rereadSettings(sources).values;
    const loadParts = async () => {
      const { createServerDependencies: serverParts } =
        await import("../server/server-dependencies.ts");
      return { ...serverParts(), consoleFolder, leaseProgram };
    };
    if (process.env[shardEnvironmentVariable] !== undefined) {
      const { runShardProcess } = await import("../server/processes/run-shard.ts");
      return await runShardProcess({ read, parts: await loadParts(), onStarted });
    }
    const { values, warnings: unused } = readSettings(sources);
    const warnings = [...unused, ...plainTextWarnings(values)];
    const onReady = (ready: ServerReadyAnnouncement, consoleUrl: string | undefined): void => {
      printWelcome(ready, { dataDir: values["data-dir"], consoleUrl });
      onStarted();
    };
    return await runServer({ values, read, warnings, parts: await loadParts(), onReady });
  } catch (error) {
    return reportStartError(error);
  }
}
