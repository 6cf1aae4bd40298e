/** Decides which commands must delay their key notifications. See notification-delays.ts. */
import type { CommandGroup, ParsedCommand } from "../command.ts";
import type { RoutingContext } from "./routing-context.ts";
import { isWriteCommand, commandKeyNames } from "./command-routes.ts";
import { clientNamespaceExists } from "./run-locally.ts";

/** No blocking command waits for keys of these types. */
const neverAwaited: ReadonlySet<CommandGroup> = new Set(["string", "hash", "set", "hyperloglog"]);
/** The generic commands that can create a key of any type. */
const creating: ReadonlySet<string> = new Set("copy move rename renamenx restore sort".split(" "));

/** Delays wake-ups and notifications for the keys of a write that may overtake an earlier write. */
export function delayKeyNotificationsForOrdering(
  routingContext: RoutingContext,
  shard: number,
  command: ParsedCommand,
): void {
  const { client, coordinator, forwarder, shards } = routingContext;
  const { group, name } = command.spec;
  const mayWake = group === "generic" ? creating.has(name) : !neverAwaited.has(group);
  if (!mayWake && !client.server.engine.keyspaceEvents.enabled) return;
  if (coordinator.isOpen || !forwarder.mayOvertake(shard) || !isWriteCommand(command)) return;
  if (!clientNamespaceExists(client)) return;
  const namespaceId = client.session.namespace.id;
  const keys = commandKeyNames(command);
  shards.holds.add(shard, { namespaceId, keys }, forwarder.chunkAnswered());
  client.tracking?.invalidateOwn(namespaceId, keys);
}
