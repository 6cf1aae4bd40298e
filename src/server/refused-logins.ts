/** Counts the failed logins of all protocols, and logs them at most once a minute. */
import type { EngineMetrics } from "../engine/common/metrics.ts";
import type { UserStore } from "../engine/auth/user-store.ts";
import { WarningThrottle } from "../engine/common/warning-throttle.ts";
import type { Clock } from "../ports/clock.ts";

export interface RefusedLoginDependencies {
  readonly metrics: EngineMetrics;
  readonly clock: Clock;
  readonly warn: (message: string) => void;
}

export function reportRefusedLogins(users: UserStore, deps: RefusedLoginDependencies): void {
  const warnings = new WarningThrottle(deps);
  users.denials.onEntry(({ reason, user, client }) => {
    if (reason !== "auth") return;
    deps.metrics.count("loginsRefused");
    warnings.warn("login", `Login from ${client} refused: ${reasonOf(users, user)}`);
  });
}

function reasonOf(users: UserStore, name: string): string {
  if (name === "") return "no credentials, or an unknown API key";
  const account = users.find(name);
  // An unknown name is not logged, because people sometimes type their password as the user name.
  if (account === undefined) return "no such user";
  const text = JSON.stringify(Buffer.from(name, "latin1").toString("utf8"));
  return account.access.state.isOn ? `wrong password for user ${text}` : `user ${text} is disabled`;
}
