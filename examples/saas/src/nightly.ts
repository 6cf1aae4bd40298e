/** Every night, a job for each user counts their notes. A report follows when all have ended. */
import { defineJob } from "cronosdb";
import type { Database } from "cronosdb";
import type { Note, User } from "./model.ts";
import { services } from "./services.ts";

const nightly = defineJob<null>("nightly");
const usage = defineJob<{ user: string }, number>("usage");
const report = defineJob<null>("report");

export async function scheduleNightly(db: Database): Promise<void> {
  const { topic } = nightly;
  await db.events.schedule({ topic, name: "report", cron: "0 3 * * *", payload: "null" });
}

export function workOnNightly(db: Database): void {
  db.jobs.work(nightly, {}, async (_data, run) => {
    const users = await db.bucket<User>("users").find().toArray();
    const children = users.map(({ _id }) => usage.call({ user: _id }));
    // If this handler runs again, the batch has the same id and adds nothing.
    await db.jobs.batch(run.id, children, { then: report.call(null) });
  });

  db.jobs.work(usage, { concurrency: 10 }, ({ user }) => db.bucket<Note>("notes").count({ user }));

  db.jobs.work(report, {}, async (_data, run) => {
    let notes = 0;
    for await (const { result } of run.children()) notes += Number(result ?? 0);
    const { done, total } = await db.jobs.batchState(run.id);
    await services.mail("team", `${notes} notes, ${done} of ${total} users counted`, run.id);
  });
}
