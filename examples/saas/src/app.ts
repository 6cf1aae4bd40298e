/** Connects the features to a database: embedded, remote, or in memory. */
import type { Database } from "cronosdb";
import { dunning } from "./dunning.ts";
import { workOnExports } from "./export.ts";
import { scheduleNightly, workOnNightly } from "./nightly.ts";
import { trial } from "./trial.ts";
import { orderWebhooks, workOnWebhooks } from "./webhooks.ts";

/** Can be repeated at every start. */
export async function configure(db: Database): Promise<void> {
  await db.bucket("notes").createIndex({ user: 1 });
  await orderWebhooks(db);
  await scheduleNightly(db);
}

export function startWorkers(db: Database): void {
  db.workflows.work(trial, { concurrency: 20 });
  db.workflows.work(dunning, { concurrency: 20 });
  workOnWebhooks(db);
  workOnNightly(db);
  workOnExports(db);
}
