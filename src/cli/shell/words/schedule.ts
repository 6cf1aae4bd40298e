/** Implements the `schedule` command, which creates or replaces a recurring schedule. */
import type { ScheduleResponse } from "../responses.ts";
import type { ParsedArguments } from "../arguments.ts";
import { printJsonOrSentence, formatOptional } from "../columns.ts";
import { ignoreForbiddenOrNotFound } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import { absoluteAndRelativeTime } from "../human-readable.ts";
import type { CommandContext } from "../session.ts";
import { readSchedules } from "./lists.ts";
import { readPayloadArgument } from "./publish.ts";

export async function schedule(run: CommandContext, given: ParsedArguments): Promise<void> {
  const topic = given.required("topic");
  const name = given.required("schedule");
  // The default payload is `null`, because typed jobs and workflows require JSON.
  const payload = (await readPayloadArgument(run, given)) ?? Buffer.from("null");
  const existing = await readSchedules(run, topic).catch(ignoreForbiddenOrNotFound);
  const old = existing?.find((each) => each.name === name);
  if (old !== undefined) {
    await run.confirm(`The schedule ${name} of ${topic} (${old.cron}) will be replaced.`);
  }
  const stored = await run.request<ScheduleResponse>({
    method: "PUT",
    path: apiPath`topics/${topic}/schedules/${name}`,
    body: {
      cron: given.required("cron"),
      timeZone: run.zone.name,
      payloadBase64: payload.toString("base64"),
      meta: Object.fromEntries(given.tags),
      priority: given.number("priority"),
      jitterMs: given.number("jitter"),
      missed: given.text("missed"),
      overlap: given.text("overlap"),
    },
  });
  const next = formatOptional(
    stored.nextAt,
    (time) => `, next run ${absoluteAndRelativeTime(time, run.zone)}`,
  );
  const when = `${stored.cron} in ${stored.timeZone}${stored.paused ? ", paused" : next}`;
  await printJsonOrSentence(run, stored, `Scheduled ${name} of ${topic}: ${when}`);
}
