/**
 * Wraps the events interface so that operations with an `audit` callback are written to the audit
 * log.
 */
import type { AuditActor, AuditLog } from "../auth/audit-log.ts";
import type { EventsApi } from "../events/events-api.ts";
import { eventOperationByName } from "./event-operations.ts";

export interface AuditContext {
  readonly changes: AuditLog;
  readonly actor: AuditActor;
  readonly namespace: string;
}

/** Returns the wrapper. An audited operation resolves only once its entry is durable. */
export function withEventAuditing<Events extends EventsApi>(
  events: Events,
  auditContext: AuditContext,
): Events {
  const { changes, actor, namespace } = auditContext;
  return new Proxy(events, {
    get(_target, name) {
      const value: unknown = Reflect.get(events, name, events);
      if (typeof value !== "function") return value;
      const { audit } = eventOperationByName(String(name));
      if (audit === undefined) return value.bind(events);
      return async (...args: readonly unknown[]): Promise<unknown> => {
        const result: unknown = await Reflect.apply(value, events, args);
        const entry = audit(args, result, actor);
        if (entry !== false) await changes.record(actor, { ...entry, namespace });
        return result;
      };
    },
  });
}
