/** A trial of 14 days. It ends early if the user subscribes. */
import { defineWorkflow } from "cronosdb";
import type { Database } from "cronosdb";
import { dunning } from "./dunning.ts";
import { day } from "./model.ts";
import type { User } from "./model.ts";
import { services } from "./services.ts";
import { changePlan } from "./webhooks.ts";

export const trial = defineWorkflow("trial", async (flow, user: string) => {
  await flow.step("welcome", ({ key }) => services.mail(user, "Welcome", key));

  let subscribed = await flow.waitFor<true>("subscribed", { timeoutMs: 11 * day });
  if (!subscribed) {
    await flow.step("remind", ({ key }) => services.mail(user, "Three days left", key));
    subscribed = await flow.waitFor<true>("subscribed", { name: "last days", timeoutMs: 3 * day });
  }

  await flow.transact("end", async (tx) => {
    await changePlan(tx, user, subscribed ? "pro" : "free");
    if (subscribed) await tx.workflows.start(dunning, user, user);
  });
});

/** Creates the user and the trial, or neither. Signing up again changes nothing. */
export function signUp(db: Database, user: string): Promise<void> {
  return db.transact(async (tx) => {
    const users = tx.bucket<User>("users");
    if (await users.findOne({ _id: user })) return;
    await users.insert({ _id: user, plan: "trial" });
    await tx.workflows.start(trial, user, user);
  });
}

/** Returns false if the trial has ended. */
export function subscribe(db: Database, user: string): Promise<boolean> {
  return db.workflows.signal(trial, user, "subscribed", true);
}
