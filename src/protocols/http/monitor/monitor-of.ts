/** Looks up the monitor service for the namespace and user of a request. */
import { CronosError } from "../../../base/errors.ts";
import type { MonitoringSession } from "../../../engine/monitor/monitoring-session.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import type { HttpBackend } from "../route.ts";

export function findMonitor({ monitors, caller }: HttpBackend): MonitoringSession | undefined {
  return monitors?.of(caller?.namespace ?? globalNamespace.name, caller?.account);
}

export function requireMonitor(backend: HttpBackend): MonitoringSession {
  const monitor = findMonitor(backend);
  if (monitor === undefined) throw new CronosError("NOT_FOUND", "This server has no such route");
  return monitor;
}
