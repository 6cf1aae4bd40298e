/** Implements the `pause` and `resume` commands. */
import type { ParsedArguments, BuiltinAction } from "../arguments.ts";
import { printJsonOrSentence } from "../columns.ts";
import { ServerError } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import type { CommandContext } from "../session.ts";

export const pause: BuiltinAction = (run, given) => setPaused(run, given, "pause");
export const resume: BuiltinAction = (run, given) => setPaused(run, given, "resume");

async function setPaused(
  run: CommandContext,
  given: ParsedArguments,
  verb: "pause" | "resume",
): Promise<void> {
  const topic = given.required("topic");
  const part = given.has("schedule") ? "schedule" : "group";
  const name = given.text(part);
  const [path, what] =
    name === undefined
      ? [apiPath`topics/${topic}/${verb}`, `Topic ${topic}`]
      : [apiPath`topics/${topic}/${part}s/${name}/${verb}`, `The ${part} ${name} of ${topic}`];
  // Check that the topic or group exists. The API would create it, but in the shell an unknown name
  // is more likely a typo.
  if (name === undefined) await checkExists(run, apiPath`topics/${topic}`);
  else if (part === "group") await checkExists(run, apiPath`topics/${topic}/groups/${name}`);
  const state = verb === "pause" ? "is paused" : "goes on";
  await printJsonOrSentence(run, await run.post<object>(path), `${what} ${state}`);
}

/**
 * Throws if the resource does not exist. Status 403 is ignored, because a user may be allowed to
 * pause but not to read.
 */
async function checkExists(run: CommandContext, path: string): Promise<void> {
  await run.get(path).catch((error: unknown) => {
    if (!(error instanceof ServerError && error.status === 403)) throw error;
  });
}
