/** Collects a payment: four attempts in nine days, then the account is suspended. */
import { defineWorkflow } from "cronosdb";
import type { Database } from "cronosdb";
import { day } from "./model.ts";
import { services } from "./services.ts";
import { changePlan } from "./webhooks.ts";

export const dunning = defineWorkflow("dunning", async (flow, user: string) => {
  const charge = (name: string) => flow.step(name, ({ key }) => services.charge(user, key));

  if (await charge("charge")) return "paid";
  for (const [round, days] of [1, 3, 5].entries()) {
    await flow.step(`mail ${round}`, ({ key }) => services.mail(user, "Payment failed", key));
    await flow.waitFor("card updated", { name: `wait ${round}`, timeoutMs: days * day });
    if (await charge(`retry ${round}`)) return "paid";
  }
  await flow.transact("suspend", (tx) => changePlan(tx, user, "suspended"));
  return "suspended";
});

/** Starts the next attempt at once. */
export function cardUpdated(db: Database, user: string): Promise<boolean> {
  return db.workflows.signal(dunning, user, "card updated", true);
}
