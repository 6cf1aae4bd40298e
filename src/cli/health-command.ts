/** Defines `cronosdb health`, a container health check that finds the server from its settings. */
import { Command } from "commander";
import { toCronosError } from "../base/errors.ts";
import { readSettings } from "../server/config/read-settings.ts";
import { readReadyFileHttpAddress } from "../server/config/ready-file.ts";
import { exitCodes } from "../server/exit-codes.ts";
import { addSettingFlags } from "./setting-flags.ts";

const help = `
Requests /health/ready at the address in --ready-file, or else at --http-addr, with
TLS if the server requires it. The exit status is 0 if the server is ready, otherwise 1.`;

interface Options extends Readonly<Record<string, unknown>> {
  readonly clientCert?: string;
  readonly clientKey?: string;
}

export function healthCommand(): Command {
  const command = new Command("health")
    .description("Check that the server on this machine is ready")
    .option("--client-cert <file>", "Certificate (PEM), for a server with --tls-only and --tls-ca")
    .option("--client-key <file>", "Private key (PEM) of --client-cert")
    .addHelpText("after", help)
    .exitOverride();
  const sourcesOf = addSettingFlags(command, ["http-addr", "ready-file"]);
  return command.action(async ({ clientCert, clientKey, ...flags }: Options) => {
    try {
      const { values } = readSettings(sourcesOf(flags));
      const file = flags["httpAddr"] === undefined ? values["ready-file"] : "off";
      const address =
        (file === "off" ? undefined : readReadyFileHttpAddress(file)) ?? values["http-addr"];
      const { checkReadiness } = await import("./check-readiness.ts");
      await checkReadiness(address, { cert: clientCert, key: clientKey });
      process.stdout.write("ready\n");
    } catch (error) {
      process.stderr.write(`cronosdb: ${toCronosError(error).message}\n`);
      // Exit with 1 even for an invalid setting, because Docker reserves status 2.
      process.exitCode = exitCodes.fault;
    }
  });
}
