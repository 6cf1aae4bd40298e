/**
 * Starts a server with an empty database on free ports for one documentation example. It runs in
 * the test's process, because starting another process would cost more than most examples.
 */
import { join } from "node:path";
import { readSettings } from "../../src/server/config/read-settings.ts";
import { ReloadableSettings } from "../../src/server/reloadable-settings.ts";
import { createServerDependencies } from "../../src/server/server-dependencies.ts";
import { Server } from "../../src/server/server.ts";
import type { RunnableBlock } from "./runnable-blocks.ts";

/** The default ports, which the docs use. */
const usualPorts = { grpc: 9000, http: 8080, resp: 5484, mongo: 27_017 } as const;
const names = Object.keys(usualPorts) as readonly (keyof typeof usualPorts)[];

export function startExampleServer(folder: string, block: RunnableBlock): Promise<Server> {
  const addresses = Object.fromEntries(names.map((name) => [`${name}-addr`, "127.0.0.1:0"]));
  const flags = { ...addresses, "data-dir": join(folder, "data") };
  const environment = {
    ...(block.kind.endsWith(" secured") ? { CRONOS_REQUIREPASS: "change-me" } : {}),
    ...(block.code.includes("/webhook") ? { CRONOS_WEBHOOK_HOSTS: "127.0.0.1" } : {}),
  };
  const read = () => readSettings({ flags, environment }).values;
  const print = (details: object, text: string): void => console.error(text, details);
  const log = { info: () => {}, warn: print, error: print };
  const settings = new ReloadableSettings(read(), { read, log });
  return Server.start(settings.config, { ...createServerDependencies(), log, settings });
}

/** Replaces the default ports in `code` with the server's actual ports. */
export function withPortsOf({ readyLine }: Server, code: string): string {
  return names.reduce((text, name) => {
    const port = readyLine[name]?.split(":").at(-1);
    return text
      .replaceAll(`localhost:${usualPorts[name]}`, `127.0.0.1:${port}`)
      .replaceAll(`-p ${usualPorts[name]}`, `-p ${port}`);
  }, code);
}
