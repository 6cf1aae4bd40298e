/** `pause` and `resume`. */
import type { Arguments, WordAction } from "../arguments.ts";
import { printOutcome } from "../columns.ts";
import { apiPath } from "../http-link.ts";
import type { Run } from "../session.ts";

export const pause: WordAction = (run, given) => turn(run, given, "pause");
export const resume: WordAction = (run, given) => turn(run, given, "resume");

async function turn(run: Run, given: Arguments, verb: "pause" | "resume"): Promise<void> {
  const topic = given.needed("topic");
  const part = given.has("schedule") ? "schedule" : "group";
  const name = given.text(part);
  const [path, what] =
    name === undefined
      ? [apiPath`topics/${topic}/${verb}`, `Topic ${topic}`]
      : [apiPath`topics/${topic}/${part}s/${name}/${verb}`, `The ${part} ${name} of ${topic}`];
  const state = verb === "pause" ? "is paused" : "goes on";
  await printOutcome(run, await run.post<object>(path), `${what} ${state}`);
}
