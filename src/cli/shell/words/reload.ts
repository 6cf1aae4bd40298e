/** Implements the `reload` command, which makes the server reload its settings. */
import type { ReloadResult } from "../../../protocols/http/server-control.ts";
import { printJsonOrSentence } from "../columns.ts";
import { ServerError } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import { escapeTerminalLine } from "../safe-text.ts";
import type { CommandContext } from "../session.ts";

export async function reload(run: CommandContext): Promise<void> {
  const answer = await run.post<ReloadResult>(apiPath`reload`).catch((error: unknown) => {
    // Status 400 means that the server's configuration is invalid, so do not report it as a usage
    // error.
    if (!(error instanceof ServerError && error.status === 400)) throw error;
    throw new ServerError(error.message);
  });
  const { changed, needRestart } = answer;
  if (run.format === "json" || changed.length + needRestart.length === 0) {
    return printJsonOrSentence(run, answer, "Reloaded: no setting has changed");
  }
  const lines = [
    ...changed.map(({ setting, from, to }) => `${setting} was ${from || "off"}, is ${to || "off"}`),
    ...needRestart.map((setting) => `${setting} needs a restart`),
  ];
  await run.screen.print(lines.map(escapeTerminalLine));
}
