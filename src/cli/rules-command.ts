/** Defines `cronosdb rules`, which loads Prometheus' rule files into a server. */
import { readFile } from "node:fs/promises";
import { basename } from "node:path";
import { Command } from "commander";
import { CronosError } from "../base/errors.ts";
import { exitCodes } from "../server/exit-codes.ts";
import type { HttpRequest } from "./http-client.ts";
import { parseServerUrl, resolveLogin } from "./http-target.ts";
import { escapeTerminalLine } from "./shell/safe-text.ts";

const help = `
The default server is CRONOS_URL or http://127.0.0.1:8080. The URL may include credentials.
Each file replaces the earlier file of the same name, without its directory. Use --prefix to
keep files of the same name apart. In the shell, SHOW RULES and SHOW ALERTS list the states,
and DROP RULES "name" ON database removes a file.`;

interface Flags {
  readonly server?: string;
  readonly db: string;
  readonly topic?: string;
  readonly prefix?: string;
}

export function rulesCommand(): Command {
  return new Command("rules")
    .description("Load alert and recording rules from Prometheus' rule files")
    .argument("<files...>", "The rule files")
    .requiredOption("--db <name>", "The time series database")
    .option("--topic <name>", "The topic that receives the alerts")
    .option("--prefix <text>", "Text to put before the name of each file, such as etcd-")
    .option("--server <url>", "HTTP URL of the server")
    .addHelpText("after", help)
    .exitOverride()
    .action(async (files: string[], flags: Flags) => {
      process.exitCode = exitCodes.ok;
      for (const file of files) {
        try {
          const other = files.find((each) => each !== file && basename(each) === basename(file));
          if (other !== undefined) {
            const advice = "Load them separately, with different values of --prefix";
            throw new CronosError("INVALID_ARGUMENT", `${other} has the same name. ${advice}`);
          }
          process.stdout.write(`${await loadRuleFile(file, flags)}\n`);
        } catch (error) {
          process.stderr.write(`cronosdb: Cannot load ${file}: ${(error as Error).message}\n`);
          process.exitCode = exitCodes.fault;
        }
      }
    });
}

/** Resolves with the line to print. */
async function loadRuleFile(file: string, flags: Flags): Promise<string> {
  const name = (flags.prefix ?? "") + basename(file);
  const bytes = await readFile(file);
  // An empty file is valid, but the server takes an empty body for a mistake.
  const body = bytes.length > 0 ? bytes : "groups: []";
  const before = await listGroups(name, flags);
  await send({ path: `/${encodeURIComponent(name)}`, query: { topic: flags.topic }, body }, flags);
  // The file is loaded, so a failure of the second list must not be reported as a failure to load.
  const after = new Set(await listGroups(name, flags).catch(() => before));
  const removed = before.filter((group) => !after.has(group));
  if (removed.length === 0) return `Loaded ${name}`;
  const groups = escapeTerminalLine(removed.join(", "));
  return `Loaded ${name}. Removed these groups of the earlier ${name}: ${groups}`;
}

async function listGroups(file: string, flags: Flags): Promise<string[]> {
  const text = await send({ path: "", query: { "file[]": file, exclude_alerts: "true" } }, flags);
  const { data } = JSON.parse(text) as { data: { groups: { name: string }[] } };
  return data.groups.map(({ name }) => name);
}

/** Sends a request to a path under the database's rules, and resolves with the response's body. */
async function send(request: HttpRequest, { server, db }: Flags): Promise<string> {
  const { HttpClient } = await import("./http-client.ts");
  const { extractErrorMessage } = await import("./http-client-response.ts");
  const url = server ?? process.env["CRONOS_URL"] ?? "http://127.0.0.1:8080";
  const client = new HttpClient(url, { login: resolveLogin(parseServerUrl(url)) });
  const path = `/prometheus/${encodeURIComponent(db)}/api/v1/rules${request.path}`;
  const response = await client.send({ ...request, path });
  const text = await response.text();
  if (response.status === (request.body === undefined ? 200 : 204)) return text;
  throw new CronosError("INVALID_ARGUMENT", extractErrorMessage(text));
}
