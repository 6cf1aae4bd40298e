/** Defines `cronosdb rules`, which loads Prometheus' rule files into a server. */
import { readFile } from "node:fs/promises";
import { basename } from "node:path";
import { Command } from "commander";
import { CronosError } from "../base/errors.ts";
import { exitCodes } from "../server/exit-codes.ts";
import { parseServerUrl, resolveLogin } from "./http-target.ts";

const help = `
The default server is CRONOS_URL or http://127.0.0.1:8080. The URL may include credentials.
Each file replaces the earlier file of the same name, without its directory. In the shell,
SHOW RULES and SHOW ALERTS list the states, and DROP RULES "name" ON database removes a file.`;

interface Flags {
  readonly server?: string;
  readonly db: string;
  readonly topic?: string;
}

export function rulesCommand(): Command {
  return new Command("rules")
    .description("Load alert and recording rules from Prometheus' rule files")
    .argument("<files...>", "The rule files")
    .requiredOption("--db <name>", "The time series database")
    .option("--topic <name>", "The topic that receives the alerts")
    .option("--server <url>", "HTTP URL of the server")
    .addHelpText("after", help)
    .exitOverride()
    .action(async (files: string[], flags: Flags) => {
      process.exitCode = exitCodes.ok;
      for (const file of files) {
        try {
          const other = files.find((each) => each !== file && basename(each) === basename(file));
          if (other !== undefined)
            throw new CronosError("INVALID_ARGUMENT", `${other} has the same name`);
          await loadRuleFile(file, flags);
          process.stdout.write(`Loaded ${basename(file)}\n`);
        } catch (error) {
          process.stderr.write(`cronosdb: Cannot load ${file}: ${(error as Error).message}\n`);
          process.exitCode = exitCodes.fault;
        }
      }
    });
}

async function loadRuleFile(file: string, { server, db, topic }: Flags): Promise<void> {
  const { HttpClient } = await import("./http-client.ts");
  const { extractErrorMessage } = await import("./http-client-response.ts");
  const url = server ?? process.env["CRONOS_URL"] ?? "http://127.0.0.1:8080";
  const client = new HttpClient(url, { login: resolveLogin(parseServerUrl(url)) });
  const name = encodeURIComponent(basename(file));
  const path = `/prometheus/${encodeURIComponent(db)}/api/v1/rules/${name}`;
  const bytes = await readFile(file);
  // An empty file is valid, but the server takes an empty body for a mistake.
  const body = bytes.length > 0 ? bytes : "groups: []";
  const response = await client.send({ path, query: { topic }, body });
  const text = await response.text();
  if (response.status !== 204) throw new CronosError("INVALID_ARGUMENT", extractErrorMessage(text));
}
