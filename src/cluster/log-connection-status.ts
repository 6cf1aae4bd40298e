/** Logs what the NATS client reports: a lost connection, and errors that no request receives. */
import { PermissionViolationError } from "@nats-io/transport-node";
import type { NatsConnection } from "@nats-io/transport-node";
import type { Clock } from "../ports/clock.ts";
import { accountInfoSubject, permissionsAdvice } from "./check-permissions.ts";

/**
 * Each distinct error is logged once in this interval, because it recurs with every message or
 * attempt.
 */
const REPEAT_MS = 60_000;
const ERRORS_MAX = 20;

/** Logs the connection's disconnects, reconnects and errors, and resolves when it is closed. */
export async function logNatsConnectionStatus(
  connection: Pick<NatsConnection, "status" | "getServer" | "closed">,
  clock: Clock,
  warn: (message: string) => void,
): Promise<void> {
  const logged = new Set<string>();
  let since = clock.monotonic();
  for await (const status of connection.status()) {
    const { type } = status;
    if (type === "disconnect") warn("Connection to the NATS servers is lost: connecting again");
    if (type === "reconnect") {
      warn(`Connected to the NATS servers again: ${connection.getServer()}`);
    }
    if (type !== "error") continue;
    if (clock.monotonic() - since >= REPEAT_MS) {
      logged.clear();
      since = clock.monotonic();
    }
    const { error } = status;
    if (error instanceof PermissionViolationError && error.subject === accountInfoSubject) continue;
    // Ignore the random tokens in reply subjects when comparing errors.
    const kind = error.message.replaceAll(/[0-9A-Za-z]{22}/g, "");
    if (logged.has(kind) || logged.size === ERRORS_MAX) continue;
    logged.add(kind);
    const advice = error instanceof PermissionViolationError ? `: ${permissionsAdvice}` : "";
    warn(`NATS reports an error: ${error.message}${advice}`);
  }
  const error = await connection.closed();
  if (error) warn(`Connection to the NATS servers has ended: ${error.message}. Restart the node`);
}
