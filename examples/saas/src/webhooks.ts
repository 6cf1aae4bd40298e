/** Customers get a webhook for each change of their plan, in order, also across retries. */
import { defineJob } from "cronosdb";
import type { Database, RemoteTransaction } from "cronosdb";
import type { Plan, User } from "./model.ts";
import { services } from "./services.ts";

const webhook = defineJob<{ user: string; plan: Plan }>("webhooks", {
  retry: { attempts: 20, backoffMs: 5000, jitter: 0.2 },
});

export async function orderWebhooks(db: Database): Promise<void> {
  await db.events.limitGroup("workers", webhook.topic, { perKey: { tag: "user", ordered: true } });
}

/** The change and its webhook are committed together, so no outbox table is needed. */
export async function changePlan(tx: RemoteTransaction, user: string, plan: Plan): Promise<void> {
  await tx.bucket<User>("users").updateOne({ _id: user }, { $set: { plan } });
  await tx.jobs.add(webhook, { user, plan }, { meta: { user } });
}

export function workOnWebhooks(db: Database): void {
  db.jobs.work(webhook, { concurrency: 50, timeoutMs: 10_000 }, async ({ user, plan }, run) => {
    const response = await services.post(user, {
      method: "POST",
      headers: { "content-type": "application/json", "idempotency-key": run.id },
      body: JSON.stringify({ plan }),
      signal: run.signal,
    });
    if (response.status === 429) {
      const seconds = Number(response.headers.get("retry-after")) || 60;
      await run.event.postponeKey(1000 * seconds);
    } else if (!response.ok) {
      throw new Error(`Status ${response.status}`);
    }
  });
}
